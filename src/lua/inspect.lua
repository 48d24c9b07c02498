-- inspect: what is known of a lock. Changes nothing.
--
-- KEYS  lock, fence, wait flag, holders; on a quorum node instead of holders; optional: details
-- ARGV  on a quorum: 1 run_id of this server
--       last, optional: "details". An eighth value then has for each holder: the length of its record, a space, the record
-- Answers {1, token, what is left of the lease in ms or -1, last fence or "", 1 if somebody waits, milliseconds}; or
-- {0, "", 0, ...} if nobody holds the lock. The last value says for how long a quorum node sits out. Elsewhere, and with
-- "details", it is the fence at which force_release has last broken permits, or 0. A reservation for a waiter is no
-- holder. If permits are in use, the token is empty, and one more value has for each holder: what is left of its lease in
-- ms, its permits, the length of its token, the token.
--include lib/version.lua
--include lib/clock.lua
--include lib/helper_key.lua
--include lib/node_time.lua
--include lib/node_ready.lua
--include lib/require_master.lua

local records = ARGV[#ARGV] == 'details' and table.remove(ARGV) and {}

local function add_record(token, weight, stamp)
	-- Readers have no limit, and a reply has.
	if records and #records < 1000 then
		--include lib/details.lua
		local record = string.sub(read_details(string.gsub(token, '^minhold:', ''), weight, stamp) or '', 1, 512)
		records[#records + 1] = #record .. ' ' .. record
	end
end

-- list_holders(key): that value; "" if there are only invitations.
local function list_holders(key)
	local text, now = clock()
	local ms = math.floor(now / 1000)
	local entries = redis.call('ZRANGE', key, '0', '-1', 'WITHSCORES')
	local tokens, permits, left = {}, {}, {}
	for i = 1, #entries, 2 do
		-- Only random tokens, which have 32 digits, hold more than one permit.
		local token = string.match(entries[i], '^(' .. string.rep('%x', 32) .. '):%d+$')
			or string.match(entries[i], '^(minhold:%x+):%d+$') or entries[i]
		if string.sub(token, 1, 1) ~= '~' and tonumber(entries[i + 1]) >= ms then
			if not permits[token] then
				tokens[#tokens + 1] = token
				add_record(token, 1, entries[i + 1])
			end
			permits[token] = (permits[token] or 0) + 1
			left[token] = entries[i + 1] - ms
		end
	end
	for i, token in ipairs(tokens) do
		tokens[i] = string.format('%.0f %d %d ', left[token], permits[token], #token) .. token
	end
	return table.concat(tokens)
end

local holder = redis.call('GET', KEYS[1])
require_master(KEYS[1])
local fence = redis.pcall('GET', KEYS[2])
if type(fence) ~= 'string' or #fence > 16 then
	fence = ''
end
local waiters = redis.call('EXISTS', KEYS[3])
local sixth = 0
if ARGV[1] then
	local time, problem = node_time()
	if not time then
		return problem
	end
	local ready, left = node_ready(KEYS[4], ARGV[1], time)
	sixth = ready and 0 or left
elseif records then
	sixth = tonumber(string.match(try('GET', helper_key('details')) or '', '^broken (%d+)$') or 0)
end
if not holder or string.sub(holder, 1, 8) == 'handoff:' then
	return {0, '', 0, fence, waiters, sixth}
end
if KEYS[4] and not ARGV[1] and string.sub(holder, 1, 7) == 'shared:' then
	local holders = list_holders(KEYS[4])
	return {holders ~= '' and 1 or 0, '', redis.call('PTTL', KEYS[1]), fence, waiters, sixth, holders,
		records and table.concat(records) or nil}
end
add_record(holder, 0, fence)
return {1, holder, redis.call('PTTL', KEYS[1]), fence, waiters, sixth,
	records and '' or nil, records and records[1] or nil}
