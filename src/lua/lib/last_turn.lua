-- Several workers can use one chosen token, and a permit has no fence of its own in Redis. So an upgrade or a downgrade
-- of such a lock is recorded as an attach() with the number 0: "0 NEW/OLD ", with the holder's fences after and before.
-- A holder that has lost the answer knows only OLD. A successor's OLD is larger than every fence of an earlier holder.
--include lib/helper_key.lua

-- Whether what the token holds belongs to the caller with this fence. If so, the record is kept for `lease` ms.
local function is_same_holder(fence, shared, lease)
	local key = helper_key('attach')
	local readable, calls = pcall(redis.call, 'GET', key)
	local new, old = string.match(readable and calls or '', '^0 (%d+)/(%d+)')
	local known, stored = pcall(redis.call, 'GET', helper_key('fence'))
	local ours = known and (tonumber(stored) or 0) <= tonumber(fence)
	if old and (shared or new == stored) then
		ours = tonumber(old) <= tonumber(fence)
	elseif shared and not readable then
		-- An ACL or a moving slot can refuse the key, and that must not cost a reader its lock.
		ours = true
	end
	if ours and old and lease and redis.call('PTTL', key) <= tonumber(lease) then
		redis.call('PEXPIRE', key, lease)
	end
	return ours
end
