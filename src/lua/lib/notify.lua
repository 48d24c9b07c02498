--include lib/write_expiring.lua

-- Wakes a waiter that blocks on the list. Answers false if the server refuses.
local function notify(list, item)
	return (pcall(write_expiring, '500', 'RPUSH', list, item))
end

-- Wakes the owner of a ticket by its own list, which no client can declare. Where the server refuses that, wakes the
-- first waiter on the shared list. If it is not that one's turn, permit_acquire passes the wake-up on.
local function notify_ticket(wake_key, ticket)
	return notify(wake_key .. ':' .. ticket, ticket) or notify(wake_key, 'any.1')
end
