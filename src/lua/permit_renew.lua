-- permit_renew: extends the lease of permits. It never shortens one.
--
-- KEYS  lock, holders; optional: details, fence, attach
-- ARGV  1 token   2 lease in ms   3 weight   4 if present and not "": also renew the details
--       5 if others may use the token: the holder's fence
-- Answers {1, what is left of the lease in ms}. {0}: the token holds no permit.
--include lib/version.lua
--include lib/clock.lua
--include lib/extend.lua
--include lib/helper_key.lua
--include lib/permits.lua
--include lib/replicate.lua
--include lib/require_master.lua

local text, now = clock()
local ms = math.floor(now / 1000)
local state = redis.call('GET', KEYS[1])
local ends = state and string.sub(state, 1, 7) == 'shared:' and redis.call('ZSCORE', KEYS[2], ARGV[1])
local ours = state == ARGV[1] or ends and tonumber(ends) >= ms
if ours and ARGV[5] then
	--include lib/last_turn.lua
	ours = confirm_holder(ARGV[5], state ~= ARGV[1], ARGV[2])
end
if not ours then
	require_master(KEYS[1])
	return {0}
end
if state == ARGV[1] then
	-- The answer to permit_turn was lost, and it is exclusive.
	extend(KEYS[1], ARGV[2])
	return {1, replicate(KEYS[1])}
end
-- First, because with full memory Redis refuses a ZADD before a script has written.
if not extend(KEYS[1], ARGV[2]) then
	replicate(KEYS[1])
end
redis.call('ZREMRANGEBYSCORE', KEYS[2], '-inf', '(' .. ms)
local stamp = ends
ends = math.max(tonumber(ends), ms + ARGV[2])
for _, permit in ipairs({permits(ARGV[1], tonumber(ARGV[3]))}) do
	redis.call('ZADD', KEYS[2], ends, permit)
end
extend(KEYS[2], ARGV[2])
if ARGV[4] and ARGV[4] ~= '' then
	--include lib/details.lua
	write_details(ARGV[1], 1, string.format('%.0f', ends), read_details(ARGV[1], 1, stamp), ends - ms)
end
return {1, ends - ms}
