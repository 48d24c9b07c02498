-- The answer to a waiter that finds the lock held: {0, left, 0, a hash of the stored fence, a hash of the holder}.
-- The second 0 says that the waiter needs no ticket.
-- If the holder changes and the fence does not, the holders are clients of another library, whose release wakes nobody.
-- A reservation and a minimum hold also keep the fence, so they get no hashes.
local function sighting(holder, left)
	if string.find(holder, '^handoff:') or string.find(holder, '^minhold:') then
		return {0, left}
	end
	--include lib/digest.lua
	return {0, left, 0, digest(redis.pcall('GET', KEYS[2])), digest(holder)}
end
