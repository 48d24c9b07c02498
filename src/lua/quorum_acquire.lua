-- quorum_acquire: one node's grant.
--
-- KEYS  lock, fence, node; attach, if others may use the same token; optional: details
-- ARGV  1 token   2 lease in ms   3 retention of the fence in ms   4 proposed fence   5 run_id of this server
--       6 with the attach key: the ID of this attempt, see lib/grant_id.lua
-- Answers
--       {1, fence}: granted
--       {0, milliseconds, holder, grant}: held, with what is left of the lease; -1: the lock has no time to live.
--         holder is a digest of the token, the same on all nodes. grant changes with each grant on this node
--       {2, milliseconds}: this node sits out, for that long
--include lib/version.lua
--include lib/details_argument.lua
--include lib/node_time.lua
--include lib/node_ready.lua
--include lib/grant_fence.lua
--include lib/take_back.lua

local time, problem = node_time()
if not time then
	return problem
end
local ready, left = node_ready(KEYS[3], ARGV[5], time)
if not ready then
	return {2, left}
end
local set = redis.pcall('SET', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2])
-- With full memory Redis refuses even a SET that would change nothing. A held lock is still contention.
if not set or (set.err and string.find(set.err, 'OOM ') and redis.call('EXISTS', KEYS[1]) == 1) then
	--include lib/digest.lua
	local holder = redis.pcall('GET', KEYS[1])
	-- A minimum hold continues its holder's lock.
	holder = type(holder) == 'string' and string.gsub(holder, '^minhold:', '')
	return {0, redis.call('PTTL', KEYS[1]), digest(holder), digest(redis.pcall('GET', KEYS[2]))}
end
if set.err then
	return set
end
local fence
fence, problem = grant_fence(KEYS[2], ARGV[3], ARGV[4], time)
if not fence then
	take_back(KEYS[1], ARGV[1])
	return problem
end
if ARGV[6] then
	redis.pcall('SET', KEYS[4], ARGV[6] .. ' ' .. fence, 'PX', ARGV[2])
end
if details then
	--include lib/details.lua
	write_details(ARGV[1], 0, fence, string.format('%.0f', time) .. details, ARGV[2])
end
return {1, fence}
