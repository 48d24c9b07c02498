-- Adds the cause to the error reply of TIME, because "This Redis command is not allowed from script" names no command.
local function time_refused(reply)
	reply.err = reply.err .. ' (redislock needs TIME in scripts; this server refuses it)'
	return reply
end
