-- Whether the wait flag says that waiters with tickets are queued.
local function has_queue(wait_key)
	local flag = redis.pcall('GET', wait_key)
	return type(flag) == 'string' and string.find(flag, '^%d+ 0 01 ')
end
