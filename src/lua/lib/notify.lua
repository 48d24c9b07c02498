-- Wakes a waiter that blocks on the list. Answers false if the server refuses.
-- The first PEXPIRE is there for the reason in lib/write_expiring.lua, which would make the release longer.
local function notify(list, item)
	return pcall(redis.call, 'PEXPIRE', list, '500') and pcall(redis.call, 'RPUSH', list, item)
		and redis.pcall('PEXPIRE', list, '500')
end

-- Wakes the owner of a ticket by its own list, which no client can declare. Where the server refuses that, wakes the
-- first waiter on the shared list. If it is not that one's turn, permit_acquire passes the wake-up on.
local function notify_ticket(wake_key, ticket)
	return notify(wake_key .. ':' .. ticket, ticket) or notify(wake_key, 'any.1')
end
