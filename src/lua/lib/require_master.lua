-- A write without effect: it makes a replica answer READONLY, instead of deciding from stale data.
local function require_master(key)
	if redis.REDIS_VERSION_NUM then
		-- The time is negative instead of 0. Redis 7.0's clock runs during a script, so "now" could be later than the
		-- key's expiry, and the command would delete the key.
		return redis.call('PEXPIRE', key, '-60000', 'GT')
	end
	local never = redis.call('EXISTS', key) == 1 and 'NX' or 'XX'
	local refused = redis.pcall('SET', key, '', never)
	-- Ignore OOM, which only a master answers. Any other error is raised by repeating the call, because on Redis 6
	-- error() does not accept a reply.
	if refused and not string.find(refused.err, 'OOM ') then
		redis.call('SET', key, '', never)
	end
end
