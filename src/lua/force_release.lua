-- force_release: an operator takes the lock away from its holder, and the next waiter gets it.
--
-- KEYS  lock, fence, wake list, wait flag
-- Answers {1}: something was there. {0}: nothing was.
--include lib/hand_over.lua
--include lib/require_master.lua

if redis.call('EXISTS', KEYS[1]) == 1 then
	hand_over(KEYS[1], KEYS[2], KEYS[3], KEYS[4])
	return {1}
end
require_master(KEYS[1])
return {0}
