-- A write without effect: it makes a replica answer READONLY, instead of deciding from stale data.
local function require_master(key)
	if redis.REDIS_VERSION_NUM then
		-- Not 0: Redis 7.0's clock runs during a script, so "now" can pass the key's expiry, which would delete it.
		return redis.call('PEXPIRE', key, '-60000', 'GT')
	end
	local never = redis.call('EXISTS', key) == 1 and 'NX' or 'XX'
	local refused = redis.pcall('SET', key, '', never)
	-- Only a master answers OOM. Other errors are raised by a second call, because error() takes no reply on Redis 6.
	if refused and not string.find(refused.err, 'OOM ') then
		redis.call('SET', key, '', never)
	end
end
