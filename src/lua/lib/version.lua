-- Refuses a server that is too old. Must come before the first command of a script that calls TIME or PTTL.
-- Redis 7 added REDIS_VERSION_NUM, SET with NX and GET, and PEXPIRE with GT. If that field is missing, scripts
-- use only the commands of Redis 6.0.
local redis7 = redis.REDIS_VERSION_NUM
if not redis7 then
	-- With "lua-replicate-commands no", Redis 6 would refuse to write after TIME or PTTL.
	if redis.replicate_commands then
		redis.replicate_commands()
	end
	-- Redis 6 added setresp(). Other implementations may lack it too, so INFO decides.
	local old = not redis.setresp and string.match(tostring(redis.pcall('INFO', 'server')), 'redis_version:([2-5]%.%S+)')
	if old then
		return redis.error_reply('ERR this server is Redis ' .. old .. ', and redislock needs Redis 6.0 or newer')
	end
end
