-- On a quorum, the attach key holds "ID FENCE", which says which acquire with a chosen token was granted on this node.
-- It is only valid while FENCE is the stored fencing token, because attach() stores another fencing token without
-- changing the key. If the node's fencing token is larger than the holder's, the holder can only release the lock with
-- this ID, so every renewal extends the key along with the lock.
--
-- grant_id(key, stored fence) returns that ID, or nil.
--include lib/try.lua

local function grant_id(key, stored)
	local id, fence = string.match(try('GET', key) or '', '^(%x+) (%d+)$')
	return fence == stored and id or nil
end
