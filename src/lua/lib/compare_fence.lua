-- Others may use a chosen token, so `ours` also needs the holder's `fence`. The arguments are those of release.lua.
if ours and fence ~= '' then
	local stored = redis.pcall('GET', KEYS[2])
	ours = type(stored) ~= 'string' or stored == fence or stored == ARGV[3]
		or (ARGV[3] == 'smaller' and #stored <= 16 and (tonumber(stored) or math.huge) < tonumber(fence))
		-- See quorum_undo.lua: a late grant whose larger fence stands for the holder's.
		or (ARGV[3] == 'smaller' and select(2, pcall(redis.call, 'GET',
			(string.gsub(KEYS[2], '(}:redislock:)fence', '%1attach')))) == fence .. ' ' .. stored)
end
