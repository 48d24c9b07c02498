-- leave: ends the BLPOP of a waiter that leaves the queue.
--
-- KEYS  the waiter's own list
-- Answers {1}. The waiter reads the answer to its BLPOP instead.
--include lib/write_expiring.lua

-- Not RPUSH: `redislock top` counts those as hand-overs.
-- If the waiter was woken just before, or its connection is gone, nobody takes it off the list.
write_expiring('500', 'LPUSH', KEYS[1], 'leave')
return {1}
