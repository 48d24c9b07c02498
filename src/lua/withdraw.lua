-- withdraw: follows a release, and frees the lock if that release has reserved it for nobody. Redis only wakes a waiter
-- after a script, so the release itself cannot see that. acquire would take such a reservation, but SET NX cannot.
--
-- KEYS  lock, wake list, wait flag
-- Answers 1, which nobody reads. It is safe late, twice or never, because it only frees what any acquire may take.
--include lib/has_queue.lua

-- The entry stays on the list, for a waiter whose BLPOP is still on its way.
-- With a queue, the reservation stays too, because it tells a reader that no writer without a ticket is waiting.
if redis.call('LLEN', KEYS[2]) > 0 and string.sub(redis.call('GET', KEYS[1]) or '', 1, 8) == 'handoff:'
		and not has_queue(KEYS[3]) then
	redis.call('DEL', KEYS[1])
end
return 1
