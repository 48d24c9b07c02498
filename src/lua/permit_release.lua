-- permit_release: gives permits back, or an invitation "~<id>" that is not used.
-- KEYS  lock, fence, wake list, wait flag, holders, board, seats; or only lock and holders, while their slot moves to
--       another node of a cluster. Then nobody is woken, and waiters find the free permits by themselves
-- ARGV  1 token   2 weight
-- Answers 1: given back. {0, ""}: not ours.
--include lib/clock.lua
--include lib/door.lua
--include lib/invite.lua
--include lib/hand_over.lua

local lock, fence_key, wake, wait, holders, board, seats = unpack(KEYS)
local migrating = #KEYS == 2
holders = holders or KEYS[2]
local state = redis.call('GET', lock)
local free = 0
if state and string.sub(state, 1, 7) == 'shared:' then
	-- Counted first: in a migrating slot, Redis refuses to read a set that ZREM has emptied.
	local before = migrating and redis.call('ZCARD', holders)
	free = redis.call('ZREM', holders, permits(ARGV[1], tonumber(ARGV[2])))
	if free > 0 and free == before then
		redis.call('DEL', lock)
		return 1
	end
elseif state == ARGV[1] and migrating then
	redis.call('DEL', lock)
	return 1
elseif state == ARGV[1] then
	-- The answer to permit_turn was lost, and it is exclusive.
	hand_over(lock, fence_key, wake, wait)
	return 1
end
if free == 0 then
	-- A write without effect, so that a replica answers READONLY and not what it last heard.
	redis.call('PEXPIRE', lock, 0, 'GT')
	return {0, ''}
end
-- The lock key lasts as long as the longest lease that is left.
local last = redis.call('ZRANGE', holders, -1, -1, 'WITHSCORES')[2]
if migrating or redis.call('EXISTS', wait, board) == 0 then
	if last then
		redis.call('PEXPIREAT', lock, last)
	else
		redis.call('DEL', lock)
	end
	return 1
end

local text, now = clock()
free = free + redis.call('ZREMRANGEBYSCORE', holders, '-inf', '(' .. math.floor(now / 1000))
local used = count_holders(holders, board, seats)
if used == 0 then
	hand_over(lock, fence_key, wake, wait)
	return 1
end
redis.call('PEXPIREAT', lock, last)
local signs = read_signs(wait, now)
if is_closed(signs, state, now) then
	call_heavy(KEYS, signs, state, used, now)
else
	invite(lock, holders, board, seats, free, now, 0)
end
return 1
