-- reserve(lock, fence_key, wake_key): reserves the lock for the next waiter, and wakes exactly that one.
-- Answers false if that fails (full memory, a key of another type). Nobody is woken then, and the lock key may hold
-- either value.
--include lib/notify.lua

local function reserve(lock, fence_key, wake_key)
	local number = redis.pcall('GET', fence_key)
	if type(number) ~= 'string' or #number > 16 then
		number = '0'
	end
	local reserved = redis.pcall('SET', lock, 'handoff:' .. number, 'PX', 500)
	if reserved.err or not notify(wake_key, number) then
		return false
	end
	-- An entry that nobody picked up is older than this reservation.
	redis.pcall('LTRIM', wake_key, '-1', '-1')
	return true
end
