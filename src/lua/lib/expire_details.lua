-- Makes the details of an exclusive lock end with it. The fence that vouches for them must last as long.
--include lib/helper_key.lua

local function expire_details(lease)
	local fence_left = redis.pcall('PEXPIRE', helper_key('details'), lease) == 1
		and redis.pcall('PTTL', helper_key('fence'))
	if type(fence_left) == 'number' and fence_left < tonumber(lease) then
		redis.pcall('PEXPIRE', helper_key('fence'), lease)
	end
end
