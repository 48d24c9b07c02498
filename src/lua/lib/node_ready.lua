-- own_run_id(given): the client leaves it empty in the first command on a connection, which saves it a round trip.
local function own_run_id(given)
	if given ~= '' then
		return given
	end
	return (assert(string.match(redis.call('INFO', 'server'), 'run_id:(%x+)'), 'INFO server names no run_id'))
end

-- node_ready(node_key, run_id, time): whether this node may take part in grants.
-- A node that is new, or that has forgotten what it knew, could grant a lock that it granted before to somebody else.
-- So it sits out for three minutes, counted from the first time that a client asks it. Every lease from before is over
-- then: none is longer than RL_QUORUM_MAX_LEASE_MS. The rest of the time keeps the fences growing. No client may choose
-- this time, because none can know the leases that the node forgot: see "A node that forgot" in
-- docs/internals/quorum-proof.md.
-- A node that was restarted has another run_id than before. Answers true; or false and how long the node still sits out,
-- in ms.
local function node_ready(node_key, run_id, time)
	run_id = own_run_id(run_id)
	local sit_out = 180000
	local now = math.floor(time / 1000)
	local known, stored = string.match(redis.call('GET', node_key) or '', '^(%x+) (%d+)$')
	local over = tonumber(stored)
	if known ~= run_id or over > now + sit_out then
		-- New, or its clock was set back: no time to sit out is longer than this one.
		over = now + sit_out
		redis.call('SET', node_key, run_id .. ' ' .. string.format('%.0f', over))
	end
	if over > now then
		return false, over - now
	end
	return true
end
