-- The code that is needed to join the wait list. lib/queue.lua has the rest.
--include lib/holders.lua

-- How long an entry lasts. Waiters recheck at least once a second.
local TICKET_MS = 1400
-- The wait flag, and the prefix that it has if the wait list was checked within the current tenth of a second.
local flag, fresh_flag = redis.call('GET', wait), string.sub(now_text, 1, -6) .. '00000 0 01 0 '

local function enqueue(member, group, deadline)
	write_expiring('1400', 'ZADD', queue, group, member)
	write_expiring('1400', 'ZADD', deadlines, deadline, member)
end
