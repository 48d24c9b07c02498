-- Sets the key's time to live, if it has one and that is shorter. Returns whether it did.
--include lib/version.lua

local function extend(key, lease)
	if redis7 then
		return redis.call('PEXPIRE', key, lease, 'GT') == 1
	end
	local left = redis.call('PTTL', key)
	return left >= 0 and left < tonumber(lease) and redis.call('PEXPIRE', key, lease) == 1
end
