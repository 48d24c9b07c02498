-- Returns the name of a helper key of the lock KEYS[1], as keys.c builds it. Clients declare such a key after a
-- script's other KEYS, but leave it out if an ACL or a moving slot has refused it. Only use it with try(), because the
-- lock must work without it.
--include lib/try.lua

local function helper_key(kind)
	local tag = string.find(KEYS[1], '{', 1, true) and string.match(KEYS[1], '^[^{]*{([^}]+)}')
	return '{' .. (tag or KEYS[1]) .. '}:redislock:' .. kind .. (tag and ':' .. KEYS[1] or '')
end
