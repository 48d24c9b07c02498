-- leave: ends the BLPOP of a waiter that leaves the queue.
--
-- KEYS  the waiter's own list
-- Answers {1}. The waiter reads the answer to its BLPOP instead.

-- Not RPUSH: `redislock top` counts those as hand-overs.
redis.call('LPUSH', KEYS[1], 'leave')
-- The waiter was woken just before, or its connection is gone: then nobody takes it off the list.
redis.call('PEXPIRE', KEYS[1], 500)
return {1}
