-- raise: makes the stored fence at least that large, if the token holds the lock here.
--
-- KEYS  lock, fence, node; attach, with an ID; optional: details
-- ARGV  1 token   2 fence   3 retention of the fence in ms   4 run_id of this server
--       5 the ID that the grant must have, because others may use the same token; "": do not compare
-- Answers
--       {1, stored fence, 1}: this raise stored it
--       {1, stored fence, 0}: an equal or larger one was stored before
--       {0}: the token does not hold the lock here
--       {2, milliseconds}: this node sits out, for that long
--include lib/version.lua
--include lib/details_argument.lua
--include lib/grant_id.lua
--include lib/keep_trace.lua
--include lib/node_time.lua
--include lib/node_ready.lua
--include lib/require_master.lua

local time, problem = node_time()
if not time then
	return problem
end
local ready, left = node_ready(KEYS[3], ARGV[4], time)
if not ready then
	return {2, left}
end
local stored = redis.call('GET', KEYS[2])
if redis.call('GET', KEYS[1]) ~= ARGV[1] or (ARGV[5] ~= '' and grant_id(KEYS[4], stored) ~= ARGV[5]) then
	require_master(KEYS[1])
	return {0}
end
local retention = keep_trace(ARGV[3])
-- The retention begins when this node's clock has passed the fence: see settle_fence.lua.
local function lifetime(fence)
	return string.format('%.0f', retention + math.max(0, math.floor((fence - time) / 1000)))
end
if stored and #stored <= 16 and string.find(stored, '^[1-9]%d*$') and tonumber(stored) >= tonumber(ARGV[2]) then
	redis.call('PEXPIRE', KEYS[2], lifetime(stored))
	return {1, stored, 0}
end
redis.call('SET', KEYS[2], ARGV[2], 'PX', lifetime(ARGV[2]))
if ARGV[5] ~= '' then
	redis.pcall('SET', KEYS[4], ARGV[5] .. ' ' .. ARGV[2], 'KEEPTTL')
end
if details then
	--include lib/details.lua
	write_details(ARGV[1], 0, ARGV[2], string.format('%.0f', time) .. details, redis.call('PTTL', KEYS[1]))
end
return {1, ARGV[2], 1}
