-- A number of 48 bits that tells whether two values are the same, without giving away a token.
-- A missing key and an error reply count as the empty text.
-- Scripts include this in the branch that needs it. A second include in one script would be left out.
local function digest(value)
	return tonumber(string.sub(redis.sha1hex(type(value) == 'string' and value or ''), 1, 12), 16)
end
