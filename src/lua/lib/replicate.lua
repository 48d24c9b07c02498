-- Rewrites the key's time to live without shortening it. Returns what is left in ms; -1: it has none.
-- WAIT covers only the writes of its own connection, and all that came before them. So a script that confirms an
-- earlier command's work must write, or WAIT would succeed although no replica has that work.
local function replicate(key)
	local left = redis.call('PTTL', key)
	if left >= 0 then
		redis.call('PEXPIRE', key, math.max(left, 1))
	end
	return left
end
