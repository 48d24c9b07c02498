-- Several workers can use one chosen token, and a permit has no fence of its own in Redis. So an upgrade or a downgrade
-- of such a lock is recorded as an attach() with the number 0: "0 NEW/OLD ", with the holder's fences after and before.
-- A holder that has lost the answer knows only OLD. A successor's OLD is larger than every fence of an earlier holder.
--include lib/helper_key.lua

-- Whether the token's permit (if `shared`) or exclusive lock belongs to the caller with this fence. If so, the record
-- is also extended to `lease` ms.
local function confirm_holder(fence, shared, lease)
	local key = helper_key('attach')
	local new, old = string.match(try('GET', key) or '', '^0 (%d+)/(%d+)')
	-- A moving slot or an eviction can hide the record, and that must not cost a reader its lock.
	local began = old or 0
	if not shared then
		local readable, stored = pcall(redis.call, 'GET', helper_key('fence'))
		if not readable then
			return false
		end
		-- The record describes an exclusive holder only while its fence is the last one.
		began = new == stored and old or stored
	end
	local ours = (tonumber(began) or 0) <= tonumber(fence)
	if ours and old and lease and redis.call('PTTL', key) <= tonumber(lease) then
		redis.call('PEXPIRE', key, lease)
	end
	return ours
end
