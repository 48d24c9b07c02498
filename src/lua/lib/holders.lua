-- The keys of the permit scripts, and who holds the lock. See docs/internals/keys.md.
-- Frequent commands get their numbers as text, because Redis formats a Lua number slowly.
--include lib/clock.lua
--include lib/permits.lua
--include lib/write_expiring.lua

local lock, fence_key, wake, wait, holders, queue, deadlines = unpack(KEYS)
holders = holders or KEYS[2]
local now_text, now = clock()
local ms = math.floor(now / 1000)
-- The value of the lock key (false: free), and how many permits are held or reserved.
local state, used = redis.call('GET', lock), 0

-- Returns the token with which permits, or the whole lock, are reserved for an admitted waiter.
local function reservation_of(ticket, weight)
	return weight > 0 and '~' .. ticket .. '*' .. weight or 'handoff:' .. ticket
end

-- Removes expired permits and counts the rest. It always writes, so that a replica answers READONLY, and so that a
-- server whose memory is full lets the rest of the script run.
local function drop_expired_holders()
	local shared = state and string.sub(state, 1, 7) == 'shared:'
	-- Count before removing, because in a migrating slot Redis refuses to read a set that was emptied.
	local count = shared and redis.call('ZCARD', holders)
	local expired = redis.call('ZREMRANGEBYSCORE', holders, '-inf', '(' .. string.sub(now_text, 1, -4))
	if shared then
		used = count - expired
		state = used > 0 and state
	end
end

-- Takes away what the token holds, be it permits or the whole lock. Returns whether it held anything.
local function remove_holder(token, weight)
	local removed = used > 0 and weight > 0 and redis.call('ZREM', holders, permits(token, weight)) or 0
	if removed == 0 and (used > 0 or state ~= token) then
		return false
	end
	used = used - removed
	state = used > 0 and state
	return true
end

-- Gives the token `weight` permits, or the whole lock if the weight is 0.
local function add_holder(token, weight, lease)
	local extends = used == 0 or redis.call('PTTL', lock) <= tonumber(lease)
	if used == 0 then
		redis.call('DEL', holders, wake)
		state = weight > 0 and 'shared:0' or token
	end
	if weight > 0 then
		local entries, ends = {}, string.format('%.0f', ms + lease)
		for i, permit in ipairs({permits(token, weight)}) do
			entries[2 * i - 1], entries[2 * i] = ends, permit
		end
		if extends then
			write_expiring(lease, 'ZADD', holders, unpack(entries))
		else
			redis.call('ZADD', holders, unpack(entries))
		end
	end
	if extends then
		redis.call('SET', lock, state, 'PX', lease)
	end
	used = used + weight
end
