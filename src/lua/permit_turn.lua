-- permit_turn: an exclusive holder becomes a shared one; or a shared one exclusive, if it is alone. Nobody comes in between.
-- KEYS  lock, fence, wake list, wait flag, holders, board, seats
-- ARGV  1 token   2 lease in ms   3 retention of the fence in ms   4 "shared" or "exclusive": what to become
--       5 the fence of the holder: it tells a late send of an earlier call from this one
-- Answers the new fence as text. {0}: not ours, or not alone.
--include lib/clock.lua
--include lib/door.lua
--include lib/invite.lua
--include lib/new_fence.lua
--include lib/replicate.lua

local lock, fence_key, wake, wait, holders, board, seats = unpack(KEYS)
local text, now = clock()
local ms = math.floor(now / 1000)
local state, done, ours = redis.call('GET', lock), false, false
local shared = state and string.sub(state, 1, 7) == 'shared:'
local lease = tonumber(ARGV[2])

-- done: an earlier send of this call has done it, and its answer was lost.
if ARGV[4] == 'shared' then
	done = shared and has_permits(holders, ARGV[1], 1, ms)
	ours = state == ARGV[1] and (redis.call('GET', fence_key) or ARGV[5]) == ARGV[5]
elseif shared then
	redis.call('ZREMRANGEBYSCORE', holders, '-inf', '(' .. ms)
	withdraw(holders, board, seats)
	ours = redis.call('ZCARD', holders) == 1 and redis.call('ZSCORE', holders, ARGV[1])
	lease = math.max(lease, (ours or 0) - ms)
else
	done = state == ARGV[1]
end
if not done and not ours then
	-- A write without effect, so that a replica answers READONLY and not what it last heard.
	redis.call('PEXPIRE', lock, 0, 'GT')
	return {0}
end
if done then
	-- The lease is counted from this send.
	redis.call('PEXPIRE', lock, lease, 'GT')
	if shared then
		redis.call('ZADD', holders, 'GT', ms + lease, ARGV[1])
		redis.call('PEXPIRE', holders, lease, 'GT')
	end
	local made = redis.call('GET', fence_key)
	if ARGV[4] == 'exclusive' and (tonumber(made) or 0) > tonumber(ARGV[5]) then
		-- By that send, and nobody else can have got one since. A smaller one is from before: a call to become shared never
		-- came here, or was forgotten.
		replicate(lock)
		return made
	end
end
local fence, problem = new_fence(fence_key, ARGV[3])
if done or not fence then
	return fence or problem
end
redis.call('DEL', holders, board)
if ARGV[4] == 'exclusive' then
	redis.call('SET', lock, ARGV[1], 'PX', lease)
	return fence
end
lease = math.max(lease, redis.call('PTTL', lock))
-- Whoever waits for the exclusive lock keeps later callers out; who waits for a permit now comes in with us.
redis.call('SET', lock, 'shared:0', 'PX', lease)
redis.call('ZADD', holders, ms + lease, ARGV[1])
redis.call('PEXPIRE', holders, lease)
invite(lock, holders, board, seats, 1000, now, 0)
return fence
