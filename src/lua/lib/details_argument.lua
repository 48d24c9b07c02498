-- Removes the holder's details from the arguments. A script that grants a lock may get "~PID HOST\nLABEL" as its last
-- argument, after at least three others. It cannot be confused with a token, because no token begins with "~".
local details = ARGV[4] and string.byte(ARGV[#ARGV]) == 126 and table.remove(ARGV)
