-- On one server the attach key holds "NUMBER FENCE/ACQUIRED " for each call of attach(), the last one first.
-- ACQUIRED is the fence of the acquisition that the call took over. It is empty if that fence was lost, and a stored
-- entry may also lack the slash. lib/last_turn.lua describes the entry with the NUMBER 0.
-- last_attach(text of that key) returns FENCE and ACQUIRED of the last call, or nil.
local function last_attach(calls)
	return string.match(calls or '', '^%x+ (%d+)/?(%d*)')
end
