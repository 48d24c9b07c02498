-- A helper key of the lock KEYS[1], as keys.c names it. It is not declared, so use it only with pcall: a server, an ACL
-- or a moving slot may refuse it, and that must not fail the lock.
local function helper_key(kind)
	local tag = string.find(KEYS[1], '{', 1, true) and string.match(KEYS[1], '^[^{]*{([^}]+)}')
	return '{' .. (tag or KEYS[1]) .. '}:redislock:' .. kind .. (tag and ':' .. KEYS[1] or '')
end
