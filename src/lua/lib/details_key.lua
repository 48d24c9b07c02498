-- Returns the key of a holder's details. A weight of 0 means that it holds the whole lock. See docs/internals/keys.md.
--include lib/helper_key.lua

local function details_key(token, weight)
	return helper_key(weight > 0 and 'details.' .. string.sub(token, 1, 12) or 'details')
end
