-- On a quorum the attach key holds "ID FENCE": which acquire with a chosen token has this node's grant. It counts only
-- while FENCE is the stored one, because attach() and workers of 1.1 store another fence and leave the key as it is.
-- Beside a larger fence than the holder's, only the ID lets it release. There the ID must outlast the lease, because a
-- renewal by token from a worker before 1.4 extends only the lock.
-- grant_id(key, stored fence): that ID, or nil.
--include lib/try.lua

local function grant_id(key, stored)
	local id, fence = string.match(try('GET', key) or '', '^(%x+) (%d+)$')
	return fence == stored and id or nil
end
