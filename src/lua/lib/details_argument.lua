-- A script that grants a lock may get "~PID HOST\nLABEL" after three or more other arguments. No token begins with "~".
local details = ARGV[4] and string.byte(ARGV[#ARGV]) == 126 and table.remove(ARGV)
