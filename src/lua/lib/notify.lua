-- Wakes a waiter that blocks on the list, and returns false if the server refuses. lib/write_expiring.lua explains the
-- first PEXPIRE. That file is not included because it would make the release script longer.
local function notify(list, item)
	return pcall(redis.call, 'PEXPIRE', list, '500') and pcall(redis.call, 'RPUSH', list, item)
		and redis.pcall('PEXPIRE', list, '500')
end

-- Wakes the owner of a ticket through the ticket's own list, which no client can declare as a key. If the server
-- refuses undeclared keys, it wakes the first waiter on the shared list instead. If it is not that waiter's turn,
-- permit_acquire passes the wake-up on.
local function notify_ticket(wake_key, ticket)
	return notify(wake_key .. ':' .. ticket, ticket) or notify(wake_key, 'any.1')
end
