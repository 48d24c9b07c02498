-- Runs a command that may create a list or a sorted set, and gives the key a time to live. Returns the command's reply.
-- PEXPIRE comes first: a script is not rolled back, so a refusal after the write would leave the key for ever.
local function write_expiring(lifetime, command, key, ...)
	local existed = redis.call('PEXPIRE', key, lifetime) == 1
	local reply = redis.call(command, key, ...)
	if not existed then
		redis.call('PEXPIRE', key, lifetime)
	end
	return reply
end
