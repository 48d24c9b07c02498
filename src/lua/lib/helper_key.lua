-- A helper key of the lock KEYS[1], as keys.c names it. Clients declare it after a script's other KEYS, unless an ACL
-- or a moving slot has refused that. So use it only with try(): the lock must work without it.
--include lib/try.lua

local function helper_key(kind)
	local tag = string.find(KEYS[1], '{', 1, true) and string.match(KEYS[1], '^[^{]*{([^}]+)}')
	return '{' .. (tag or KEYS[1]) .. '}:redislock:' .. kind .. (tag and ':' .. KEYS[1] or '')
end
