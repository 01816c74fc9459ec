-- Does ARGV[1] (acquire, renew or release) for the reader with the nonce ARGV[2] and a TTL of ARGV[3] ms. An acquire
-- draws from the counter KEYS[2], raised to the time if ARGV[4] is given, and yields to the fair queue KEYS[3].
local verb, nonce, term = ARGV[1], ARGV[2], ARGV[3]
local time = try('TIME')
if failed(time) then return time end
local now = time[1] * 1000000 + time[2]
local value = try('GET', lock)
if failed(value) then return value end
local readers = decode(value or 'shared:1', now)

for index, reader in ipairs(readers or {}) do
    if reader.nonce == nonce then
        if verb == 'acquire' then return 'granted ' .. reader.token end
        if verb == 'renew' then
            reader.expiry = math.max(reader.expiry, now + term * 1000)
            return store(readers, now, 'renewed')
        end
        if #readers >= 128 then try('PUBLISH', prefix .. '__tenure:1:free', lock) end
        table.remove(readers, index)
        return store(readers, now, 'released')
    end
end
if verb ~= 'acquire' then return 'gone' end

if not readers then
    local token = string.match(value, '^' .. string.rep('%x', 32) .. ':([1-9]%d*)$')
    if not token or #token > 19 then token = '-' end
    return 'busy ' .. decimal(redis.call('PTTL', lock)) .. ' ' .. token
end
if #readers >= 128 then
    local first = math.huge
    for _, reader in ipairs(readers) do first = math.min(first, reader.expiry) end
    return 'busy ' .. millis(first - now) .. ' -'
end
if has_waiter(KEYS[3]) then return 'busy -1 -' end

-- This writes an exclusive holder, which the list replaces at once.
local fault, token = grant(lock, KEYS[2], nonce, term, ARGV[4])
if not token then return fault end
readers[#readers + 1] = {nonce = nonce, token = token, expiry = now + term * 1000}
return store(readers, now, 'granted ' .. token)
