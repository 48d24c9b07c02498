-- Runs a command on a key that the server may refuse: an optional or undeclared one. Answers false if it fails.
-- Not redis.pcall(), in which Kvrocks ends the script for an undeclared key.
local function try(...)
	local ok, reply = pcall(redis.call, ...)
	return ok and reply
end
