-- hold: ends an ownership, and keeps others out for the rest of a minimum hold time. The token is replaced, so that a
-- renewal or release that is still in flight changes nothing.
--
-- KEYS  lock; fence, if there is one to compare; optional: details, fence, attach
-- ARGV  1 to 3 as for release   4 the rest of the hold in ms
-- Answers as release does. A repeated send also answers 1.
--include lib/version.lua
--include lib/expire_details.lua
--include lib/replicate.lua
--include lib/require_master.lua

local state, held = redis.call('GET', KEYS[1]), 'minhold:' .. ARGV[1]
local ours, fence = state == ARGV[1] or state == held, ARGV[2]
--include lib/compare_fence.lua
if not ours then
	require_master(KEYS[1])
	return {0, ''}
end
if state == held then
	replicate(KEYS[1])
	return 1
end
-- PEXPIRE comes first, because a server whose memory is full refuses SET until the script has written something.
redis.call('PEXPIRE', KEYS[1], ARGV[4])
redis.call('SET', KEYS[1], held, 'PX', ARGV[4])
expire_details(ARGV[4])
return 1
