-- Sets `ours` to false if the lock belongs to another worker with the same chosen token. It compares the holder's
-- `fence`, or on a quorum its grant ID. The arguments are those of release.lua. The attach key is read as in
-- lib/grant_id.lua, which is not included because it would make the release script much longer.
local id = ARGV[3] ~= '' and ARGV[3]
if ours and fence ~= '' then
	local stored = redis.pcall('GET', KEYS[2])
	if type(stored) ~= 'string' then
		ours = fence ~= '0'
	else
		local grant, at
		if id then
			local _, text = pcall(redis.call, 'GET', (string.gsub(KEYS[2], '(}:redislock:)fence', '%1attach')))
			grant, at = string.match(tostring(text), '^(%x+) (%d+)$')
		end
		if id == 'smaller' then
			ours = (at == stored and grant == fence) or (tonumber(stored) or math.huge) <= tonumber(fence)
		elseif at == stored then
			ours = grant == id
		else
			ours = stored == fence
		end
	end
end
