-- quorum_node: whether this node is in service, or putting it into service.
--
-- KEYS  node
-- ARGV  1 run_id of this server, or empty   2 "check", or "serve" to put it into service
-- Answers {1}: in service. {0, milliseconds}: it would sit out for that long.
--include lib/version.lua
--include lib/node_time.lua
--include lib/node_ready.lua

local time, problem = node_time()
if not time then
	return problem
end
if ARGV[2] == 'serve' then
	redis.call('SET', KEYS[1], own_run_id(ARGV[1]) .. ' 0')
	return {1}
end
local ready, left = node_ready(KEYS[1], ARGV[1], time)
if ready then
	return {1}
end
return {0, left}
