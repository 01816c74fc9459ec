-- Does ARGV[1] (acquire, renew or release) for the reader with the nonce ARGV[2] and a TTL of ARGV[3] ms. An acquire
-- draws from the counter KEYS[2], raised to the time unless ARGV[4] is given, and yields to the fair queue KEYS[3].
local verb, nonce, term = ARGV[1], ARGV[2], ARGV[3]
local time = try('TIME')
if failed(time) then return redis.error_reply('TENURETIME readers and permits need it: allow +time') end
local now = time[1] * 1000000 + time[2]
local value = try('GET', lock)
if failed(value) then return value end
local list = read_list(value or 'shared:1', now, nonce)

local own = list and list.own
if own then
    if verb == 'acquire' then return 'granted ' .. own.token end
    if verb == 'renew' then
        put_reader(list, own.index, nonce, own.token, math.max(own.expiry, now + term * 1000))
        return store(list, now, 'renewed')
    end
    if list.count + 1 >= 128 then wake(lock) end
    return store(list, now, 'released')
end
if verb ~= 'acquire' then return 'gone' end

if not list then
    local token = string.match(value, '^' .. string.rep('%x', 32) .. ':([1-9]%d*)$')
    if not token or #token > 19 then token = '-' end
    return 'busy ' .. decimal(redis.call('PTTL', lock)) .. ' ' .. token
end
if list.count >= 128 then return 'busy ' .. millis(list.soonest - now) .. ' -' end
if has_waiter(KEYS[3]) then return 'busy -1 -' end

-- This writes an exclusive holder, which the list replaces at once.
local fault, token = grant(lock, KEYS[2], nonce, term, ARGV[4])
if not token then return fault end
put_reader(list, #list + 1, nonce, token, now + term * 1000)
return store(list, now, 'granted ' .. token)
