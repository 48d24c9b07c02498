-- quorum_attach: one node's part of attach().
--
-- KEYS and ARGV as for quorum_acquire; the lease is for a lock that has no time to live.
-- Answers
--       {1, fence, milliseconds}: attached, with what is left of the lease
--       {0}: the token does not hold the lock here
--       {2, milliseconds}: this node sits out, for that long
--include lib/version.lua
--include lib/details_argument.lua
--include lib/details.lua
--include lib/node_time.lua
--include lib/node_ready.lua
--include lib/grant_fence.lua
--include lib/keep_trace.lua
--include lib/require_master.lua

local time, problem = node_time()
if not time then
	return problem
end
local ready, left = node_ready(KEYS[3], ARGV[5], time)
if not ready then
	return {2, left}
end
if redis.call('GET', KEYS[1]) ~= ARGV[1] then
	require_master(KEYS[1])
	return {0}
end
local fence
fence, problem = grant_fence(KEYS[2], keep_trace(ARGV[3], true), ARGV[4], time)
if not fence then
	return problem
end
left = redis.call('PTTL', KEYS[1])
if left < 0 then
	redis.call('PEXPIRE', KEYS[1], ARGV[2])
	left = ARGV[2]
end
write_details(ARGV[1], 0, fence, details and string.format('%.0f', time) .. details, left)
return {1, fence, left}
