-- Runs a command on an optional or undeclared key, which the server may refuse, and returns false if it fails. It does
-- not use redis.pcall(), because Kvrocks would then end the script for an undeclared key.
local function try(...)
	local ok, reply = pcall(redis.call, ...)
	return ok and reply
end
