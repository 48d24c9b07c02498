-- settle_fence(key, retention, now, stored): the next fence, after the caller has stored `now` in place of `stored`.
-- `now` is nearly always right, because the clock is ahead of the last fence. This function corrects it if not.
-- Answers
--       fence, as text
--       fence, nil, microseconds: the fence is ahead of the clock by that much, because the clock was set back
--       nil, error reply: the stored fence is unchanged
local function settle_fence(key, retention, now, stored)
	if not stored then
		return now
	end
	if type(stored) == 'table' then
		return nil, stored
	end
	if #stored <= 16 and string.find(stored, '^[1-9]%d*$') then
		local last = tonumber(stored)
		if last < tonumber(now) then
			return now
		end
		local ahead = last + 1 - tonumber(now)
		-- Until the clock has passed it, only this key keeps the fences growing. So its retention begins then.
		retention = string.format('%.0f', retention + math.floor(ahead / 1000))
		-- 2^53 - 1: beyond it neither Lua nor JSON can count by one.
		if last < 9007199254740991 then
			local fence = string.format('%.0f', last + 1)
			redis.call('SET', key, fence, 'PX', retention)
			return fence, nil, ahead
		end
	end
	redis.call('SET', key, stored, 'PX', retention)
	return nil, redis.error_reply('FENCE the stored fence is not a whole number from 1 to 9007199254740990')
end
