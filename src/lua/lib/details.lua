-- The details of a holder count only while their token and stamp are the lock's. The stamp is the fence of an exclusive
-- lock, or the end of a permit's lease. So a later holder with the same token does not inherit them.
--include lib/details_key.lua

local function read_details(token, weight, stamp)
	local stored, head = try('GET', details_key(token, weight)), stamp .. ' ' .. token .. '\n'
	return type(stored) == 'string' and string.sub(stored, 1, #head) == head and string.sub(stored, #head + 1)
end

-- Stores a holder's details or, without a record, deletes those that an earlier holder left. If the weight is 0,
-- KEYS[2] must be the fence key.
local function write_details(token, weight, stamp, record, lease)
	if not record then
		try('DEL', details_key(token, weight))
		return
	end
	-- In the last millisecond of a lease PTTL is 0, which SET refuses.
	try('SET', details_key(token, weight), stamp .. ' ' .. token .. '\n' .. record, 'PX', lease == 0 and 1 or lease)
	if weight == 0 and redis.call('PTTL', KEYS[2]) < tonumber(lease) then
		redis.pcall('PEXPIRE', KEYS[2], lease)
	end
end
