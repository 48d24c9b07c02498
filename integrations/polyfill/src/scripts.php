<?php
/* Made by scripts/generate from src/lua: do not edit. */
return [
'acquire' => <<<'LUA'
local holder = redis.pcall('SET', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2], 'GET')
local retention = ARGV[3] or '86400000'
local time, now, stored
if not holder then
time = redis.pcall('TIME')
if not time.err then
now = #time[2] == 6 and time[1] .. time[2] or time[1] .. string.sub('000000' .. time[2], -6)
stored = redis.pcall('SET', KEYS[2], now, 'PX', retention, 'GET')
if not stored or (#stored == #now and stored < now and string.find(stored, '^[1-9]%d*$')) then
return now
end
end
end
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
if last < 9007199254740991 then
local fence = string.format('%.0f', last + 1)
redis.call('SET', key, fence, 'PX', retention)
return fence, nil, last + 1 - tonumber(now)
end
end
redis.call('SET', key, stored, 'PX', retention)
return nil, redis.error_reply('FENCE the stored fence is not a whole number from 1 to 9007199254740990')
end
local function new_fence(key, retention)
local time = redis.pcall('TIME')
if time.err then
return nil, time
end
local now = time[1] .. string.sub('000000' .. time[2], -6)
return settle_fence(key, retention, now, redis.pcall('SET', key, now, 'PX', retention, 'GET'))
end
local function take_back(lock, token)
local deleted = redis.pcall('DEL', lock)
if type(deleted) == 'table' then
redis.call('SET', lock, token, 'PX', 1)
end
end
local function reservation_left(lock)
local left = redis.call('PTTL', lock)
if left < 0 or left > 500 then
redis.call('PEXPIRE', lock, 500)
left = 500
end
return left
end
local function granted(fence, ahead)
return ahead and {1, fence, ahead} or fence
end
local fence, problem, ahead
if not holder then
if time.err then
problem = time
else
fence, problem, ahead = settle_fence(KEYS[2], retention, now, stored)
end
if not fence then
take_back(KEYS[1], ARGV[1])
return problem
end
return granted(fence, ahead)
end
if type(holder) == 'table' then
if string.sub(holder.err, 1, 3) ~= 'OOM' then
return holder
end
problem = holder
holder = redis.call('GET', KEYS[1])
if not holder then
return problem
end
end
for i = 6, #ARGV do
if holder == ARGV[i] then
local renamed = redis.pcall('SET', KEYS[1], ARGV[1], 'PX', ARGV[2])
if renamed.err then
return renamed
end
fence, problem, ahead = new_fence(KEYS[2], retention)
if not fence then
take_back(KEYS[1], ARGV[1])
return problem
end
return granted(fence, ahead)
end
end
local reserved = string.sub(holder, 1, 8) == 'handoff:'
if reserved then
local ours = holder == ARGV[5]
if not ours and not KEYS[3] then
return {2}
end
if ours or redis.call('LLEN', KEYS[3]) > 0 then
local taken = redis.pcall('SET', KEYS[1], ARGV[1], 'PX', ARGV[2])
if taken.err then
return taken
end
if not ours then
redis.pcall('DEL', KEYS[3])
end
fence, problem, ahead = new_fence(KEYS[2], retention)
if not fence then
take_back(KEYS[1], ARGV[1])
return problem
end
return granted(fence, ahead)
end
end
if (ARGV[4] or '0') ~= '0' then
redis.pcall('SET', KEYS[4], '1', 'PX', ARGV[4])
end
return {0, reserved and reservation_left(KEYS[1]) or redis.call('PTTL', KEYS[1])}
LUA,
'attach' => <<<'LUA'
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
if last < 9007199254740991 then
local fence = string.format('%.0f', last + 1)
redis.call('SET', key, fence, 'PX', retention)
return fence, nil, last + 1 - tonumber(now)
end
end
redis.call('SET', key, stored, 'PX', retention)
return nil, redis.error_reply('FENCE the stored fence is not a whole number from 1 to 9007199254740990')
end
local function new_fence(key, retention)
local time = redis.pcall('TIME')
if time.err then
return nil, time
end
local now = time[1] .. string.sub('000000' .. time[2], -6)
return settle_fence(key, retention, now, redis.pcall('SET', key, now, 'PX', retention, 'GET'))
end
local function replicate(key)
local left = redis.call('PTTL', key)
if left >= 0 then
redis.call('PEXPIRE', key, math.max(left, 1))
end
return left
end
if redis.call('GET', KEYS[1]) == ARGV[1] then
local calls = redis.call('GET', KEYS[3]) or ''
local fence = string.match(calls, ARGV[4] .. ' (%d+)')
local left = redis.call('PTTL', KEYS[1])
if fence then
redis.call('PEXPIRE', KEYS[1], 0, 'GT')
if string.sub(calls, 1, #ARGV[4]) ~= ARGV[4] or fence ~= redis.pcall('GET', KEYS[2]) then
return {2}
end
return {1, fence, replicate(KEYS[1])}
end
local problem
fence, problem = new_fence(KEYS[2], ARGV[3])
if not fence then
return problem
end
if left < 0 then
redis.call('PEXPIRE', KEYS[1], ARGV[2])
left = ARGV[2]
end
redis.call('SET', KEYS[3], string.sub(ARGV[4] .. ' ' .. fence .. ' ' .. calls, 1, 16 * (#ARGV[4] + 18)), 'PX',
math.max(tonumber(left), 1))
return {1, fence, left}
end
redis.call('PEXPIRE', KEYS[1], 0, 'GT')
return {0}
LUA,
'force_release' => <<<'LUA'
local function reserve(lock, fence_key, wake_key)
local number = redis.pcall('GET', fence_key)
if type(number) ~= 'string' or #number > 16 then
number = '0'
end
local reserved = redis.pcall('SET', lock, 'handoff:' .. number, 'PX', 500)
if reserved.err then
return false
end
local pushed = redis.pcall('RPUSH', wake_key, number)
if type(pushed) ~= 'number' then
return false
end
if pushed > 1 then
redis.pcall('LTRIM', wake_key, -1, -1)
end
local expires = redis.pcall('PEXPIRE', wake_key, 500)
if type(expires) == 'table' then
redis.pcall('DEL', wake_key)
return false
end
return true
end
local function hand_over(lock, fence_key, wake_key, wait_key)
if redis.call('EXISTS', wait_key) == 0 or not reserve(lock, fence_key, wake_key) then
redis.call('DEL', lock)
end
end
if redis.call('EXISTS', KEYS[1]) == 1 then
hand_over(KEYS[1], KEYS[2], KEYS[3], KEYS[4])
return {1}
end
redis.call('PEXPIRE', KEYS[1], 0, 'GT')
return {0}
LUA,
'inspect' => <<<'LUA'
local function clock()
local time = redis.call('TIME')
local now = time[1] .. string.sub('000000' .. time[2], -6)
return now, tonumber(now)
end
local function node_time()
local time = redis.pcall('TIME')
if time.err then
return nil, time
end
return tonumber(time[1]) * 1000000 + tonumber(time[2])
end
local function node_ready(node_key, run_id, time)
local sit_out = 180000
local now = math.floor(time / 1000)
local known, stored = string.match(redis.call('GET', node_key) or '', '^(%x+) (%d+)$')
local over = tonumber(stored)
if known ~= run_id or over > now + sit_out then
over = now + sit_out
redis.call('SET', node_key, run_id .. ' ' .. string.format('%.0f', over))
end
if over > now then
return false, over - now
end
return true
end
local function list_holders(key)
local text, now = clock()
local ms = math.floor(now / 1000)
local entries = redis.call('ZRANGE', key, ms, '+inf', 'BYSCORE', 'WITHSCORES')
local tokens, permits, left = {}, {}, {}
for i = 1, #entries, 2 do
local token = string.match(entries[i], '^(' .. string.rep('%x', 32) .. '):%d+$') or entries[i]
if string.sub(token, 1, 1) ~= '~' then
if not permits[token] then
tokens[#tokens + 1] = token
end
permits[token] = (permits[token] or 0) + 1
left[token] = entries[i + 1] - ms
end
end
for i, token in ipairs(tokens) do
tokens[i] = string.format('%.0f %d %d ', left[token], permits[token], #token) .. token
end
return table.concat(tokens)
end
local holder = redis.call('GET', KEYS[1])
redis.call('PEXPIRE', KEYS[1], 0, 'GT')
local fence = redis.pcall('GET', KEYS[2])
if type(fence) ~= 'string' or #fence > 16 then
fence = ''
end
local waiters = redis.call('EXISTS', KEYS[3])
local sits_out = 0
if ARGV[1] then
local time, problem = node_time()
if not time then
return problem
end
local ready, left = node_ready(KEYS[4], ARGV[1], time)
sits_out = ready and 0 or left
end
if not holder or string.sub(holder, 1, 8) == 'handoff:' then
return {0, '', 0, fence, waiters, sits_out}
end
if KEYS[4] and not ARGV[1] and string.sub(holder, 1, 7) == 'shared:' then
local holders = list_holders(KEYS[4])
return {holders ~= '' and 1 or 0, '', redis.call('PTTL', KEYS[1]), fence, waiters, sits_out, holders}
end
return {1, holder, redis.call('PTTL', KEYS[1]), fence, waiters, sits_out}
LUA,
'leave' => <<<'LUA'
redis.call('LPUSH', KEYS[1], 'leave')
redis.call('PEXPIRE', KEYS[1], 500)
local signs = ARGV[1] ~= '' and redis.call('GET', KEYS[2])
if signs then
if ARGV[1] == 'heavy' then
signs = string.gsub(signs, '^(%d+) %d+', '%1 0')
else
signs = signs == '1' and '0 0 0 0 0' or string.gsub(signs, '^%d+', '0')
end
redis.call('SET', KEYS[2], signs, 'KEEPTTL')
end
return {1}
LUA,
'permit_acquire' => <<<'LUA'
local function clock()
local time = redis.call('TIME')
local now = time[1] .. string.sub('000000' .. time[2], -6)
return now, tonumber(now)
end
local function read_signs(wait, now)
local text = redis.call('GET', wait)
if not text then
return nil
end
if text == '1' then
return {exclusive = now - (2500 - redis.call('PTTL', wait)) * 1000, heavy = 0, room = 0, need = 0, ahead = 0}
end
local exclusive, heavy, room, need, ahead = string.match(text, '^(%d+) (%d+) (%d+) (%d+) (%d+)$')
return {exclusive = tonumber(exclusive) or 0, heavy = tonumber(heavy) or 0, room = tonumber(room) or 0,
need = tonumber(need) or 0, ahead = tonumber(ahead) or 0}
end
local function write_signs(wait, signs, last)
signs = signs or {exclusive = 0, heavy = 0, room = 0, need = 0, ahead = 0}
redis.call('SET', wait, string.format('%.0f %.0f %d %d %d', signs.exclusive, signs.heavy, signs.room, signs.need, signs.ahead),
'PX', last)
end
local function add_heavy(signs, now, limit, weight, seats)
local others = signs and signs.heavy > now - 1500000
return {exclusive = signs and signs.exclusive or 0, heavy = now,
room = math.min(others and signs.room or limit, limit - weight), need = math.max(others and signs.need or 1, weight),
ahead = others and signs.ahead or tonumber(redis.call('GET', seats) or '0')}
end
local function keeps_out(sign, state, now)
local since = tonumber(string.sub(state, 8))
return sign > now - 1500000 and sign <= now and (sign > since or since > now)
end
local function is_closed(signs, state, now)
return signs ~= nil and (keeps_out(signs.exclusive, state, now) or keeps_out(signs.heavy, state, now))
end
local function permits(token, weight)
if weight == 1 then
return token
end
local entries = {token}
for i = 2, weight do
entries[i] = token .. ':' .. i
end
return unpack(entries)
end
local function has_permits(holders, token, weight, ms)
local ends = redis.call('ZSCORE', holders, weight == 1 and token or token .. ':' .. weight)
return ends and tonumber(ends) >= ms and not redis.call('ZSCORE', holders, token .. ':' .. weight + 1)
end
local function withdraw(holders, board, seats)
local ids = redis.call('LRANGE', board, 0, -1)
if #ids > 0 then
for i = 1, #ids do
ids[i] = '~' .. ids[i]
end
redis.call('ZREM', holders, unpack(ids))
redis.call('DEL', board)
redis.call('SET', seats, math.min(#ids, 8), 'PX', 2500)
end
end
local function count_holders(holders, board, seats)
local used = redis.call('ZCARD', holders)
if used > 0 and used <= redis.call('LLEN', board) then
withdraw(holders, board, seats)
used = redis.call('ZCARD', holders)
end
return used
end
local function reserve_permits(lock, holders, list, ids, now, weight)
local entries, ends = {}, math.floor(now / 1000) + 500
for _, id in ipairs(ids) do
for _, permit in ipairs({permits('~' .. id, weight)}) do
entries[#entries + 1], entries[#entries + 2] = ends, permit
end
end
redis.call('ZADD', holders, unpack(entries))
redis.call('PEXPIRE', holders, 500, 'GT')
redis.call('PEXPIRE', lock, 500, 'GT')
redis.call('RPUSH', list, unpack(ids))
redis.call('PEXPIRE', list, 500)
end
local function invite(lock, holders, board, seats, free, now, self)
local waiting = tonumber(redis.call('GET', seats) or '0')
if waiting == 0 then
return
end
local count = math.max(math.min(free, waiting - self, 1000), 0)
if count > 0 then
local ids = {}
for i = 1, count do
ids[i] = string.format('%.0f.%d', now, i)
end
reserve_permits(lock, holders, board, ids, now, 1)
end
waiting = waiting - self - count
if waiting > 0 then
redis.call('SET', seats, waiting, 'KEEPTTL')
else
redis.call('DEL', seats)
end
end
local function call_heavy(keys, signs, state, used, now)
local lock, _, wake, wait, holders, board, seats = unpack(keys)
if signs.need == 0 or keeps_out(signs.exclusive, state, now) then
return
end
if used <= signs.room then
reserve_permits(lock, holders, wake, {string.format('%.0f*%d', now, signs.need)}, now, signs.need)
return
end
local count = math.min(signs.room + signs.need - used, signs.ahead)
if count > 0 then
signs.ahead = signs.ahead - count
write_signs(wait, signs, math.max(redis.call('PTTL', wait), 1))
invite(lock, holders, board, seats, count, now, 0)
end
end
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
if last < 9007199254740991 then
local fence = string.format('%.0f', last + 1)
redis.call('SET', key, fence, 'PX', retention)
return fence, nil, last + 1 - tonumber(now)
end
end
redis.call('SET', key, stored, 'PX', retention)
return nil, redis.error_reply('FENCE the stored fence is not a whole number from 1 to 9007199254740990')
end
local lock, fence_key, wake, wait, holders, board, seats = unpack(KEYS)
local token, lease, limit, weight, called = ARGV[1], ARGV[2], tonumber(ARGV[4]), tonumber(ARGV[5]), ARGV[7]
local text, now = clock()
local ms = math.floor(now / 1000)
local takes_over = ARGV[6] == 'attach'
if takes_over then
ARGV[6] = '0'
local there = false
for i = 9, string.sub(redis.call('GET', lock) or '', 1, 7) == 'shared:' and #ARGV or 0 do
there = there or has_permits(holders, ARGV[i], weight, ms)
end
if not there then
redis.call('PEXPIRE', lock, 0, 'GT')
return {0, 0, text, 1}
end
end
local state = redis.pcall('SET', lock, 'shared:0', 'NX', 'PX', lease, 'GET')
if type(state) == 'table' then
local problem = state
state = string.sub(problem.err, 1, 3) == 'OOM' and redis.call('GET', lock)
if not state then
return problem
end
redis.call('PEXPIRE', lock, 0, 'GT')
end
local signs = read_signs(wait, now)
local opens, invited, open, used = not state, false, true, 0
if state and string.sub(state, 1, 8) == 'handoff:' then
local since = state == called and ARGV[8] or redis.call('LLEN', wake) > 0 and text
if since then
opens = true
if state ~= called then
redis.call('DEL', wake)
end
state = 'shared:' .. since
redis.call('SET', lock, state, 'PX', lease)
end
end
local fits = opens
if opens then
redis.call('DEL', holders, board)
elseif string.sub(state, 1, 7) == 'shared:' then
if string.sub(called, 1, 1) == '~' then
local reserved = string.match(called, '%*(%d+)$')
invited = redis.call('ZREM', holders, permits(called, tonumber(reserved or 1))) > 0
if invited and reserved then
state = 'shared:' .. ARGV[8]
redis.call('SET', lock, state, 'KEEPTTL')
end
end
for i = 9, #ARGV do
invited = redis.call('ZREM', holders, permits(ARGV[i], weight)) > 0 or invited
end
open = not is_closed(signs, state, now)
if limit > 0 then
redis.call('ZREMRANGEBYSCORE', holders, '-inf', '(' .. ms)
used = redis.call('ZCARD', holders)
if open and not invited then
if used + weight > limit then
local id = redis.call('LPOP', board)
while id and redis.call('ZREM', holders, '~' .. id) == 0 do
id = redis.call('LPOP', board)
end
if id then
redis.call('INCR', seats)
redis.call('PEXPIRE', seats, 2500)
if weight > 1 then
withdraw(holders, board, seats)
end
used = redis.call('ZCARD', holders)
end
elseif signs then
invite(lock, holders, board, seats, limit - used, now, 0)
used = redis.call('ZCARD', holders)
end
end
end
fits = takes_over or ((invited or open) and (limit == 0 or used + weight <= limit))
end
if not fits then
local left, light = redis.call('PTTL', lock), 1
if ARGV[6] ~= '0' then
withdraw(holders, board, seats)
if weight > 1 or invited then
signs, light = add_heavy(signs, now, limit, weight, seats), 0
else
redis.call('INCR', seats)
redis.call('PEXPIRE', seats, ARGV[6])
end
write_signs(wait, signs, ARGV[6])
local first = limit > 0 and redis.call('ZRANGE', holders, 0, 0, 'WITHSCORES')[2]
left = first and math.max(first - ms, 0) or left
end
return {0, left, text, light}
end
local entries = {}
for i, permit in ipairs({permits(token, weight)}) do
entries[2 * i - 1], entries[2 * i] = ms + lease, permit
end
local added = redis.pcall('ZADD', holders, unpack(entries))
if type(added) == 'table' then
if opens then
redis.call('DEL', lock)
end
return added
end
if opens then
redis.call('PEXPIRE', holders, lease)
else
redis.call('PEXPIRE', holders, lease, 'GT')
redis.call('PEXPIRE', lock, lease, 'GT')
end
local fence, problem = settle_fence(fence_key, ARGV[3], text, redis.call('SET', fence_key, text, 'PX', ARGV[3], 'GET'))
if not fence then
redis.call('ZREM', holders, permits(token, weight))
if opens then
redis.call('DEL', lock)
end
return problem
end
if signs then
used = used + weight
if opens or open then
invite(lock, holders, board, seats, limit > 0 and limit - used or 1000, now, opens and called ~= '' and 1 or 0)
end
if limit > 0 and is_closed(signs, state or 'shared:0', now) then
call_heavy(KEYS, signs, state or 'shared:0', redis.call('ZCARD', holders), now)
end
end
return fence
LUA,
'permit_poke' => <<<'LUA'
local function clock()
local time = redis.call('TIME')
local now = time[1] .. string.sub('000000' .. time[2], -6)
return now, tonumber(now)
end
local function read_signs(wait, now)
local text = redis.call('GET', wait)
if not text then
return nil
end
if text == '1' then
return {exclusive = now - (2500 - redis.call('PTTL', wait)) * 1000, heavy = 0, room = 0, need = 0, ahead = 0}
end
local exclusive, heavy, room, need, ahead = string.match(text, '^(%d+) (%d+) (%d+) (%d+) (%d+)$')
return {exclusive = tonumber(exclusive) or 0, heavy = tonumber(heavy) or 0, room = tonumber(room) or 0,
need = tonumber(need) or 0, ahead = tonumber(ahead) or 0}
end
local function write_signs(wait, signs, last)
signs = signs or {exclusive = 0, heavy = 0, room = 0, need = 0, ahead = 0}
redis.call('SET', wait, string.format('%.0f %.0f %d %d %d', signs.exclusive, signs.heavy, signs.room, signs.need, signs.ahead),
'PX', last)
end
local function add_heavy(signs, now, limit, weight, seats)
local others = signs and signs.heavy > now - 1500000
return {exclusive = signs and signs.exclusive or 0, heavy = now,
room = math.min(others and signs.room or limit, limit - weight), need = math.max(others and signs.need or 1, weight),
ahead = others and signs.ahead or tonumber(redis.call('GET', seats) or '0')}
end
local function keeps_out(sign, state, now)
local since = tonumber(string.sub(state, 8))
return sign > now - 1500000 and sign <= now and (sign > since or since > now)
end
local function is_closed(signs, state, now)
return signs ~= nil and (keeps_out(signs.exclusive, state, now) or keeps_out(signs.heavy, state, now))
end
local function permits(token, weight)
if weight == 1 then
return token
end
local entries = {token}
for i = 2, weight do
entries[i] = token .. ':' .. i
end
return unpack(entries)
end
local function has_permits(holders, token, weight, ms)
local ends = redis.call('ZSCORE', holders, weight == 1 and token or token .. ':' .. weight)
return ends and tonumber(ends) >= ms and not redis.call('ZSCORE', holders, token .. ':' .. weight + 1)
end
local function withdraw(holders, board, seats)
local ids = redis.call('LRANGE', board, 0, -1)
if #ids > 0 then
for i = 1, #ids do
ids[i] = '~' .. ids[i]
end
redis.call('ZREM', holders, unpack(ids))
redis.call('DEL', board)
redis.call('SET', seats, math.min(#ids, 8), 'PX', 2500)
end
end
local function count_holders(holders, board, seats)
local used = redis.call('ZCARD', holders)
if used > 0 and used <= redis.call('LLEN', board) then
withdraw(holders, board, seats)
used = redis.call('ZCARD', holders)
end
return used
end
local function reserve_permits(lock, holders, list, ids, now, weight)
local entries, ends = {}, math.floor(now / 1000) + 500
for _, id in ipairs(ids) do
for _, permit in ipairs({permits('~' .. id, weight)}) do
entries[#entries + 1], entries[#entries + 2] = ends, permit
end
end
redis.call('ZADD', holders, unpack(entries))
redis.call('PEXPIRE', holders, 500, 'GT')
redis.call('PEXPIRE', lock, 500, 'GT')
redis.call('RPUSH', list, unpack(ids))
redis.call('PEXPIRE', list, 500)
end
local function invite(lock, holders, board, seats, free, now, self)
local waiting = tonumber(redis.call('GET', seats) or '0')
if waiting == 0 then
return
end
local count = math.max(math.min(free, waiting - self, 1000), 0)
if count > 0 then
local ids = {}
for i = 1, count do
ids[i] = string.format('%.0f.%d', now, i)
end
reserve_permits(lock, holders, board, ids, now, 1)
end
waiting = waiting - self - count
if waiting > 0 then
redis.call('SET', seats, waiting, 'KEEPTTL')
else
redis.call('DEL', seats)
end
end
local function call_heavy(keys, signs, state, used, now)
local lock, _, wake, wait, holders, board, seats = unpack(keys)
if signs.need == 0 or keeps_out(signs.exclusive, state, now) then
return
end
if used <= signs.room then
reserve_permits(lock, holders, wake, {string.format('%.0f*%d', now, signs.need)}, now, signs.need)
return
end
local count = math.min(signs.room + signs.need - used, signs.ahead)
if count > 0 then
signs.ahead = signs.ahead - count
write_signs(wait, signs, math.max(redis.call('PTTL', wait), 1))
invite(lock, holders, board, seats, count, now, 0)
end
end
local function reserve(lock, fence_key, wake_key)
local number = redis.pcall('GET', fence_key)
if type(number) ~= 'string' or #number > 16 then
number = '0'
end
local reserved = redis.pcall('SET', lock, 'handoff:' .. number, 'PX', 500)
if reserved.err then
return false
end
local pushed = redis.pcall('RPUSH', wake_key, number)
if type(pushed) ~= 'number' then
return false
end
if pushed > 1 then
redis.pcall('LTRIM', wake_key, -1, -1)
end
local expires = redis.pcall('PEXPIRE', wake_key, 500)
if type(expires) == 'table' then
redis.pcall('DEL', wake_key)
return false
end
return true
end
local function hand_over(lock, fence_key, wake_key, wait_key)
if redis.call('EXISTS', wait_key) == 0 or not reserve(lock, fence_key, wake_key) then
redis.call('DEL', lock)
end
end
local function reservation_left(lock)
local left = redis.call('PTTL', lock)
if left < 0 or left > 500 then
redis.call('PEXPIRE', lock, 500)
left = 500
end
return left
end
local lock, fence_key, wake, wait, holders, board, seats = unpack(KEYS)
local limit = tonumber(ARGV[2])
local text, now = clock()
local ms = math.floor(now / 1000)
local signs = read_signs(wait, now)
if ARGV[4] == '0' then
signs = add_heavy(signs, now, limit, tonumber(ARGV[3]), seats)
elseif redis.call('PEXPIRE', seats, ARGV[1]) == 0 then
redis.call('SET', seats, 1, 'PX', ARGV[1])
end
write_signs(wait, signs, ARGV[1])
local state = redis.call('GET', lock)
if not state then
reserve(lock, fence_key, wake)
return {1, 500}
end
if string.sub(state, 1, 8) == 'handoff:' then
return {1, reservation_left(lock)}
end
if string.sub(state, 1, 7) ~= 'shared:' then
return {0, redis.call('PTTL', lock)}
end
redis.call('ZREMRANGEBYSCORE', holders, '-inf', '(' .. ms)
local used = count_holders(holders, board, seats)
if used == 0 then
hand_over(lock, fence_key, wake, wait)
return {1, 500}
end
if is_closed(signs, state, now) then
call_heavy(KEYS, signs, state, used, now)
else
invite(lock, holders, board, seats, limit > 0 and limit - used or 1000, now, 0)
end
return {0, math.max(redis.call('ZRANGE', holders, 0, 0, 'WITHSCORES')[2] - ms, 0)}
LUA,
'permit_release' => <<<'LUA'
local function clock()
local time = redis.call('TIME')
local now = time[1] .. string.sub('000000' .. time[2], -6)
return now, tonumber(now)
end
local function read_signs(wait, now)
local text = redis.call('GET', wait)
if not text then
return nil
end
if text == '1' then
return {exclusive = now - (2500 - redis.call('PTTL', wait)) * 1000, heavy = 0, room = 0, need = 0, ahead = 0}
end
local exclusive, heavy, room, need, ahead = string.match(text, '^(%d+) (%d+) (%d+) (%d+) (%d+)$')
return {exclusive = tonumber(exclusive) or 0, heavy = tonumber(heavy) or 0, room = tonumber(room) or 0,
need = tonumber(need) or 0, ahead = tonumber(ahead) or 0}
end
local function write_signs(wait, signs, last)
signs = signs or {exclusive = 0, heavy = 0, room = 0, need = 0, ahead = 0}
redis.call('SET', wait, string.format('%.0f %.0f %d %d %d', signs.exclusive, signs.heavy, signs.room, signs.need, signs.ahead),
'PX', last)
end
local function add_heavy(signs, now, limit, weight, seats)
local others = signs and signs.heavy > now - 1500000
return {exclusive = signs and signs.exclusive or 0, heavy = now,
room = math.min(others and signs.room or limit, limit - weight), need = math.max(others and signs.need or 1, weight),
ahead = others and signs.ahead or tonumber(redis.call('GET', seats) or '0')}
end
local function keeps_out(sign, state, now)
local since = tonumber(string.sub(state, 8))
return sign > now - 1500000 and sign <= now and (sign > since or since > now)
end
local function is_closed(signs, state, now)
return signs ~= nil and (keeps_out(signs.exclusive, state, now) or keeps_out(signs.heavy, state, now))
end
local function permits(token, weight)
if weight == 1 then
return token
end
local entries = {token}
for i = 2, weight do
entries[i] = token .. ':' .. i
end
return unpack(entries)
end
local function has_permits(holders, token, weight, ms)
local ends = redis.call('ZSCORE', holders, weight == 1 and token or token .. ':' .. weight)
return ends and tonumber(ends) >= ms and not redis.call('ZSCORE', holders, token .. ':' .. weight + 1)
end
local function withdraw(holders, board, seats)
local ids = redis.call('LRANGE', board, 0, -1)
if #ids > 0 then
for i = 1, #ids do
ids[i] = '~' .. ids[i]
end
redis.call('ZREM', holders, unpack(ids))
redis.call('DEL', board)
redis.call('SET', seats, math.min(#ids, 8), 'PX', 2500)
end
end
local function count_holders(holders, board, seats)
local used = redis.call('ZCARD', holders)
if used > 0 and used <= redis.call('LLEN', board) then
withdraw(holders, board, seats)
used = redis.call('ZCARD', holders)
end
return used
end
local function reserve_permits(lock, holders, list, ids, now, weight)
local entries, ends = {}, math.floor(now / 1000) + 500
for _, id in ipairs(ids) do
for _, permit in ipairs({permits('~' .. id, weight)}) do
entries[#entries + 1], entries[#entries + 2] = ends, permit
end
end
redis.call('ZADD', holders, unpack(entries))
redis.call('PEXPIRE', holders, 500, 'GT')
redis.call('PEXPIRE', lock, 500, 'GT')
redis.call('RPUSH', list, unpack(ids))
redis.call('PEXPIRE', list, 500)
end
local function invite(lock, holders, board, seats, free, now, self)
local waiting = tonumber(redis.call('GET', seats) or '0')
if waiting == 0 then
return
end
local count = math.max(math.min(free, waiting - self, 1000), 0)
if count > 0 then
local ids = {}
for i = 1, count do
ids[i] = string.format('%.0f.%d', now, i)
end
reserve_permits(lock, holders, board, ids, now, 1)
end
waiting = waiting - self - count
if waiting > 0 then
redis.call('SET', seats, waiting, 'KEEPTTL')
else
redis.call('DEL', seats)
end
end
local function call_heavy(keys, signs, state, used, now)
local lock, _, wake, wait, holders, board, seats = unpack(keys)
if signs.need == 0 or keeps_out(signs.exclusive, state, now) then
return
end
if used <= signs.room then
reserve_permits(lock, holders, wake, {string.format('%.0f*%d', now, signs.need)}, now, signs.need)
return
end
local count = math.min(signs.room + signs.need - used, signs.ahead)
if count > 0 then
signs.ahead = signs.ahead - count
write_signs(wait, signs, math.max(redis.call('PTTL', wait), 1))
invite(lock, holders, board, seats, count, now, 0)
end
end
local function reserve(lock, fence_key, wake_key)
local number = redis.pcall('GET', fence_key)
if type(number) ~= 'string' or #number > 16 then
number = '0'
end
local reserved = redis.pcall('SET', lock, 'handoff:' .. number, 'PX', 500)
if reserved.err then
return false
end
local pushed = redis.pcall('RPUSH', wake_key, number)
if type(pushed) ~= 'number' then
return false
end
if pushed > 1 then
redis.pcall('LTRIM', wake_key, -1, -1)
end
local expires = redis.pcall('PEXPIRE', wake_key, 500)
if type(expires) == 'table' then
redis.pcall('DEL', wake_key)
return false
end
return true
end
local function hand_over(lock, fence_key, wake_key, wait_key)
if redis.call('EXISTS', wait_key) == 0 or not reserve(lock, fence_key, wake_key) then
redis.call('DEL', lock)
end
end
local lock, fence_key, wake, wait, holders, board, seats = unpack(KEYS)
local migrating = #KEYS == 2
holders = holders or KEYS[2]
local state = redis.call('GET', lock)
local free = 0
if state and string.sub(state, 1, 7) == 'shared:' then
local before = migrating and redis.call('ZCARD', holders)
free = redis.call('ZREM', holders, permits(ARGV[1], tonumber(ARGV[2])))
if free > 0 and free == before then
redis.call('DEL', lock)
return 1
end
elseif state == ARGV[1] and migrating then
redis.call('DEL', lock)
return 1
elseif state == ARGV[1] then
hand_over(lock, fence_key, wake, wait)
return 1
end
if free == 0 then
redis.call('PEXPIRE', lock, 0, 'GT')
return {0, ''}
end
local last = redis.call('ZRANGE', holders, -1, -1, 'WITHSCORES')[2]
if migrating or redis.call('EXISTS', wait, board) == 0 then
if last then
redis.call('PEXPIREAT', lock, last)
else
redis.call('DEL', lock)
end
return 1
end
local text, now = clock()
free = free + redis.call('ZREMRANGEBYSCORE', holders, '-inf', '(' .. math.floor(now / 1000))
local used = count_holders(holders, board, seats)
if used == 0 then
hand_over(lock, fence_key, wake, wait)
return 1
end
redis.call('PEXPIREAT', lock, last)
local signs = read_signs(wait, now)
if is_closed(signs, state, now) then
call_heavy(KEYS, signs, state, used, now)
else
invite(lock, holders, board, seats, free, now, 0)
end
return 1
LUA,
'permit_renew' => <<<'LUA'
local function clock()
local time = redis.call('TIME')
local now = time[1] .. string.sub('000000' .. time[2], -6)
return now, tonumber(now)
end
local function permits(token, weight)
if weight == 1 then
return token
end
local entries = {token}
for i = 2, weight do
entries[i] = token .. ':' .. i
end
return unpack(entries)
end
local function has_permits(holders, token, weight, ms)
local ends = redis.call('ZSCORE', holders, weight == 1 and token or token .. ':' .. weight)
return ends and tonumber(ends) >= ms and not redis.call('ZSCORE', holders, token .. ':' .. weight + 1)
end
local function replicate(key)
local left = redis.call('PTTL', key)
if left >= 0 then
redis.call('PEXPIRE', key, math.max(left, 1))
end
return left
end
local text, now = clock()
local ms = math.floor(now / 1000)
local state = redis.call('GET', KEYS[1])
if state == ARGV[1] then
redis.call('PEXPIRE', KEYS[1], ARGV[2], 'GT')
return {1, replicate(KEYS[1])}
end
local ends = state and string.sub(state, 1, 7) == 'shared:' and redis.call('ZSCORE', KEYS[2], ARGV[1])
if not ends or tonumber(ends) < ms then
redis.call('PEXPIRE', KEYS[1], 0, 'GT')
return {0}
end
if redis.call('PEXPIRE', KEYS[1], ARGV[2], 'GT') == 0 then
replicate(KEYS[1])
end
for _, permit in ipairs({permits(ARGV[1], tonumber(ARGV[3]))}) do
redis.call('ZADD', KEYS[2], 'GT', ms + ARGV[2], permit)
end
redis.call('PEXPIRE', KEYS[2], ARGV[2], 'GT')
return {1, math.max(tonumber(ends) - ms, tonumber(ARGV[2]))}
LUA,
'permit_turn' => <<<'LUA'
local function clock()
local time = redis.call('TIME')
local now = time[1] .. string.sub('000000' .. time[2], -6)
return now, tonumber(now)
end
local function read_signs(wait, now)
local text = redis.call('GET', wait)
if not text then
return nil
end
if text == '1' then
return {exclusive = now - (2500 - redis.call('PTTL', wait)) * 1000, heavy = 0, room = 0, need = 0, ahead = 0}
end
local exclusive, heavy, room, need, ahead = string.match(text, '^(%d+) (%d+) (%d+) (%d+) (%d+)$')
return {exclusive = tonumber(exclusive) or 0, heavy = tonumber(heavy) or 0, room = tonumber(room) or 0,
need = tonumber(need) or 0, ahead = tonumber(ahead) or 0}
end
local function write_signs(wait, signs, last)
signs = signs or {exclusive = 0, heavy = 0, room = 0, need = 0, ahead = 0}
redis.call('SET', wait, string.format('%.0f %.0f %d %d %d', signs.exclusive, signs.heavy, signs.room, signs.need, signs.ahead),
'PX', last)
end
local function add_heavy(signs, now, limit, weight, seats)
local others = signs and signs.heavy > now - 1500000
return {exclusive = signs and signs.exclusive or 0, heavy = now,
room = math.min(others and signs.room or limit, limit - weight), need = math.max(others and signs.need or 1, weight),
ahead = others and signs.ahead or tonumber(redis.call('GET', seats) or '0')}
end
local function keeps_out(sign, state, now)
local since = tonumber(string.sub(state, 8))
return sign > now - 1500000 and sign <= now and (sign > since or since > now)
end
local function is_closed(signs, state, now)
return signs ~= nil and (keeps_out(signs.exclusive, state, now) or keeps_out(signs.heavy, state, now))
end
local function permits(token, weight)
if weight == 1 then
return token
end
local entries = {token}
for i = 2, weight do
entries[i] = token .. ':' .. i
end
return unpack(entries)
end
local function has_permits(holders, token, weight, ms)
local ends = redis.call('ZSCORE', holders, weight == 1 and token or token .. ':' .. weight)
return ends and tonumber(ends) >= ms and not redis.call('ZSCORE', holders, token .. ':' .. weight + 1)
end
local function withdraw(holders, board, seats)
local ids = redis.call('LRANGE', board, 0, -1)
if #ids > 0 then
for i = 1, #ids do
ids[i] = '~' .. ids[i]
end
redis.call('ZREM', holders, unpack(ids))
redis.call('DEL', board)
redis.call('SET', seats, math.min(#ids, 8), 'PX', 2500)
end
end
local function count_holders(holders, board, seats)
local used = redis.call('ZCARD', holders)
if used > 0 and used <= redis.call('LLEN', board) then
withdraw(holders, board, seats)
used = redis.call('ZCARD', holders)
end
return used
end
local function reserve_permits(lock, holders, list, ids, now, weight)
local entries, ends = {}, math.floor(now / 1000) + 500
for _, id in ipairs(ids) do
for _, permit in ipairs({permits('~' .. id, weight)}) do
entries[#entries + 1], entries[#entries + 2] = ends, permit
end
end
redis.call('ZADD', holders, unpack(entries))
redis.call('PEXPIRE', holders, 500, 'GT')
redis.call('PEXPIRE', lock, 500, 'GT')
redis.call('RPUSH', list, unpack(ids))
redis.call('PEXPIRE', list, 500)
end
local function invite(lock, holders, board, seats, free, now, self)
local waiting = tonumber(redis.call('GET', seats) or '0')
if waiting == 0 then
return
end
local count = math.max(math.min(free, waiting - self, 1000), 0)
if count > 0 then
local ids = {}
for i = 1, count do
ids[i] = string.format('%.0f.%d', now, i)
end
reserve_permits(lock, holders, board, ids, now, 1)
end
waiting = waiting - self - count
if waiting > 0 then
redis.call('SET', seats, waiting, 'KEEPTTL')
else
redis.call('DEL', seats)
end
end
local function call_heavy(keys, signs, state, used, now)
local lock, _, wake, wait, holders, board, seats = unpack(keys)
if signs.need == 0 or keeps_out(signs.exclusive, state, now) then
return
end
if used <= signs.room then
reserve_permits(lock, holders, wake, {string.format('%.0f*%d', now, signs.need)}, now, signs.need)
return
end
local count = math.min(signs.room + signs.need - used, signs.ahead)
if count > 0 then
signs.ahead = signs.ahead - count
write_signs(wait, signs, math.max(redis.call('PTTL', wait), 1))
invite(lock, holders, board, seats, count, now, 0)
end
end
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
if last < 9007199254740991 then
local fence = string.format('%.0f', last + 1)
redis.call('SET', key, fence, 'PX', retention)
return fence, nil, last + 1 - tonumber(now)
end
end
redis.call('SET', key, stored, 'PX', retention)
return nil, redis.error_reply('FENCE the stored fence is not a whole number from 1 to 9007199254740990')
end
local function new_fence(key, retention)
local time = redis.pcall('TIME')
if time.err then
return nil, time
end
local now = time[1] .. string.sub('000000' .. time[2], -6)
return settle_fence(key, retention, now, redis.pcall('SET', key, now, 'PX', retention, 'GET'))
end
local function replicate(key)
local left = redis.call('PTTL', key)
if left >= 0 then
redis.call('PEXPIRE', key, math.max(left, 1))
end
return left
end
local lock, fence_key, wake, wait, holders, board, seats = unpack(KEYS)
local text, now = clock()
local ms = math.floor(now / 1000)
local state, done, ours = redis.call('GET', lock), false, false
local shared = state and string.sub(state, 1, 7) == 'shared:'
local lease = tonumber(ARGV[2])
if ARGV[4] == 'shared' then
done = shared and has_permits(holders, ARGV[1], 1, ms)
ours = state == ARGV[1] and (redis.call('GET', fence_key) or ARGV[5]) == ARGV[5]
elseif shared then
redis.call('ZREMRANGEBYSCORE', holders, '-inf', '(' .. ms)
withdraw(holders, board, seats)
ours = redis.call('ZCARD', holders) == 1 and redis.call('ZSCORE', holders, ARGV[1])
lease = math.max(lease, (ours or 0) - ms)
else
done = state == ARGV[1]
end
if not done and not ours then
redis.call('PEXPIRE', lock, 0, 'GT')
return {0}
end
if done then
redis.call('PEXPIRE', lock, lease, 'GT')
if shared then
redis.call('ZADD', holders, 'GT', ms + lease, ARGV[1])
redis.call('PEXPIRE', holders, lease, 'GT')
end
local made = redis.call('GET', fence_key)
if ARGV[4] == 'exclusive' and (tonumber(made) or 0) > tonumber(ARGV[5]) then
replicate(lock)
return made
end
end
local fence, problem = new_fence(fence_key, ARGV[3])
if done or not fence then
return fence or problem
end
redis.call('DEL', holders, board)
if ARGV[4] == 'exclusive' then
redis.call('SET', lock, ARGV[1], 'PX', lease)
return fence
end
lease = math.max(lease, redis.call('PTTL', lock))
redis.call('SET', lock, 'shared:0', 'PX', lease)
redis.call('ZADD', holders, ms + lease, ARGV[1])
redis.call('PEXPIRE', holders, lease)
invite(lock, holders, board, seats, 1000, now, 0)
return fence
LUA,
'poke' => <<<'LUA'
local function reserve(lock, fence_key, wake_key)
local number = redis.pcall('GET', fence_key)
if type(number) ~= 'string' or #number > 16 then
number = '0'
end
local reserved = redis.pcall('SET', lock, 'handoff:' .. number, 'PX', 500)
if reserved.err then
return false
end
local pushed = redis.pcall('RPUSH', wake_key, number)
if type(pushed) ~= 'number' then
return false
end
if pushed > 1 then
redis.pcall('LTRIM', wake_key, -1, -1)
end
local expires = redis.pcall('PEXPIRE', wake_key, 500)
if type(expires) == 'table' then
redis.pcall('DEL', wake_key)
return false
end
return true
end
local function reservation_left(lock)
local left = redis.call('PTTL', lock)
if left < 0 or left > 500 then
redis.call('PEXPIRE', lock, 500)
left = 500
end
return left
end
local raised = redis.pcall('SET', KEYS[4], '1', 'PX', ARGV[1])
if raised.err and string.sub(raised.err, 1, 3) ~= 'OOM' then
return raised
end
local holder = redis.call('GET', KEYS[1])
if not holder then
reserve(KEYS[1], KEYS[2], KEYS[3])
return {1, 500}
end
if string.sub(holder, 1, 8) == 'handoff:' then
return {1, reservation_left(KEYS[1])}
end
return {0, redis.call('PTTL', KEYS[1])}
LUA,
'release' => <<<'LUA'
local ours = redis.call('GET', KEYS[1]) == ARGV[1]
local fence = ARGV[2] or ''
if ours and fence == '' and (not KEYS[4] or redis.call('EXISTS', KEYS[4]) == 0) then
redis.call('DEL', KEYS[1])
return 1
end
local function reserve(lock, fence_key, wake_key)
local number = redis.pcall('GET', fence_key)
if type(number) ~= 'string' or #number > 16 then
number = '0'
end
local reserved = redis.pcall('SET', lock, 'handoff:' .. number, 'PX', 500)
if reserved.err then
return false
end
local pushed = redis.pcall('RPUSH', wake_key, number)
if type(pushed) ~= 'number' then
return false
end
if pushed > 1 then
redis.pcall('LTRIM', wake_key, -1, -1)
end
local expires = redis.pcall('PEXPIRE', wake_key, 500)
if type(expires) == 'table' then
redis.pcall('DEL', wake_key)
return false
end
return true
end
local function hand_over(lock, fence_key, wake_key, wait_key)
if redis.call('EXISTS', wait_key) == 0 or not reserve(lock, fence_key, wake_key) then
redis.call('DEL', lock)
end
end
if ours and fence ~= '' then
local stored = redis.pcall('GET', KEYS[2])
ours = type(stored) ~= 'string' or stored == fence or stored == ARGV[3]
or (ARGV[3] == 'smaller' and #stored <= 16 and (tonumber(stored) or math.huge) < tonumber(fence))
end
if ours then
if KEYS[4] then
hand_over(KEYS[1], KEYS[2], KEYS[3], KEYS[4])
else
redis.call('DEL', KEYS[1])
end
return 1
end
redis.call('PEXPIRE', KEYS[1], 0, 'GT')
local stored = KEYS[2] and redis.pcall('GET', KEYS[2])
if type(stored) ~= 'string' or #stored > 16 then
stored = ''
end
return {0, stored}
LUA,
'renew' => <<<'LUA'
local function replicate(key)
local left = redis.call('PTTL', key)
if left >= 0 then
redis.call('PEXPIRE', key, math.max(left, 1))
end
return left
end
if redis.call('GET', KEYS[1]) == ARGV[1] then
if redis.call('PEXPIRE', KEYS[1], ARGV[2], 'GT') == 1 then
return {1, ARGV[2]}
end
local left = replicate(KEYS[1])
if left >= 0 then
return {1, left}
end
redis.call('PEXPIRE', KEYS[1], ARGV[2])
return {1, ARGV[2]}
end
redis.call('PEXPIRE', KEYS[1], 0, 'GT')
return {0}
LUA,
];
