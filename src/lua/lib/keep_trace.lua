-- An operator breaks a lock by attaching to it and releasing it. The fence of that attach() is the only trace, without
-- which the holder would take the release for lost data, and acquire its lock again.
--
-- keep_trace(retention, is_attach): call it before storing a fence in KEYS[2]. Returns the retention to store it with.
--include lib/helper_key.lua
--include lib/trace_ms.lua

local function keep_trace(retention, is_attach)
	local life = redis.call('PTTL', KEYS[2])
	-- After a write that needs no memory, a full Redis accepts the script's other writes.
	redis.call('PEXPIRE', KEYS[2], life > 0 and string.format('%.0f', life) or retention)
	-- Every holder that acquires its lock again has details, and an operator brings none. That trace lasts for a day.
	-- Other calls do not shorten it, because the attach may be repeated, and on a quorum a raise follows it.
	local is_trace = is_attach and not details and try('EXISTS', helper_key('details')) == 1
	return string.format('%.0f', math.max(tonumber(retention), is_trace and trace_ms or math.min(life, trace_ms)))
end
