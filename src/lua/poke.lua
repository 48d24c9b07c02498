-- poke: a waiter says that it still waits, and checks whether the lock became free without a release.
--
-- KEYS  lock, fence, wake list, wait flag
-- ARGV  1 how long to raise the wait flag, in ms
-- Answers
--       {0, milliseconds}: held, with what is left of the lease; -1: the lock has no time to live
--       {0, milliseconds, 0, hash, hash}: the same, see lib/sighting.lua
--       {1, milliseconds}: reserved for a waiter, with what is left of the reservation
--include lib/version.lua
--include lib/reserve.lua
--include lib/reservation_left.lua
--include lib/has_queue.lua
--include lib/clock.lua
--include lib/sighting.lua

-- Later writers must still see that there is a queue. A time that does not end in 000 announces this writer.
local flag = has_queue(KEYS[4]) and string.format('%.0f999 0 01 0 0', string.sub(clock(), 1, -4) - 1) or '1'
local raised = redis.pcall('SET', KEYS[4], flag, 'PX', ARGV[1])
-- Full memory does not keep a waiter from waiting. Anything else, such as READONLY, does.
if raised.err and not string.find(raised.err, 'OOM ') then
	return raised
end
local holder = redis.call('GET', KEYS[1])
if not holder then
	reserve(KEYS[1], KEYS[2], KEYS[3])
	return {1, 500}
end
if string.sub(holder, 1, 8) == 'handoff:' then
	return {1, reservation_left(KEYS[1])}
end
return sighting(holder, redis.call('PTTL', KEYS[1]))
