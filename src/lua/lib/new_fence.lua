-- new_fence(key, retention): makes the next fence. It is the larger of "the last fence + 1" and the server's time in
-- microseconds. So fences keep growing when the last one was lost (restart, FLUSHALL, failover, expiry).
-- Answers as settle_fence() does.
--include lib/version.lua
--include lib/settle_fence.lua
--include lib/time_refused.lua

local function new_fence(key, retention)
	local time = redis.pcall('TIME')
	if time.err then
		return nil, time_refused(time)
	end
	local now = time[1] .. string.sub('000000' .. time[2], -6)
	if redis7 then
		-- One command reads the old value and writes the new one.
		return settle_fence(key, retention, now, redis.pcall('SET', key, now, 'PX', retention, 'GET'))
	end
	local stored = redis.pcall('GET', key)
	local set = type(stored) == 'table' and stored or redis.pcall('SET', key, now, 'PX', retention)
	return settle_fence(key, retention, now, set.err and set or stored)
end
