-- Wakes a waiter that blocks on the list. If the server refuses, the waiter finds its reservation at its next recheck.
local function notify(list, item)
	redis.pcall('RPUSH', list, item)
	redis.pcall('PEXPIRE', list, '500')
end
