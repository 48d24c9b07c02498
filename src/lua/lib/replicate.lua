-- Rewrites the key without changing it. Returns its time to live in ms, or -1 if it has none.
-- WAIT covers only the writes of its own connection, and all that came before them. So a script that confirms an
-- earlier command's work must write, or WAIT would succeed although no replica has that work.
local function replicate(key)
	local left = redis.call('PTTL', key)
	-- A server whose memory is full refuses SET. PEXPIRE still works then, but can add a millisecond to the lease.
	if left >= 0 and redis.pcall('SET', key, redis.call('GET', key), 'KEEPTTL').err then
		redis.call('PEXPIRE', key, math.max(left, 1))
	end
	return left
end
