local function grant(lock, counter, nonce, term, counts)
    local now
    if not counts then
        local time = redis.pcall('TIME')
        if time.err then return redis.error_reply('TENURETIME allow +time, or give every client tokens=counter') end
        now = time[1] .. string.sub('00000' .. time[2], -6)
    end
    local raised = redis.pcall('INCR', counter)
    if type(raised) == 'table' then
        for _, fault in ipairs({'WRONGTYPE', 'not an integer', 'overflow'}) do
            if string.find(raised.err, fault, 1, true) then return redis.error_reply('TENURECOUNTER ' .. counter) end
        end
        return raised
    end
    if raised < 1 then return redis.error_reply('TENURECOUNTER ' .. counter) end
    local token = now
    if now and now + 0 > raised then
        local set = redis.pcall('SET', counter, now)
        if set.err then return set end
    else
        token = raised < 2^31 and string.format('%d', raised) or redis.call('GET', counter)
    end
    local value = nonce .. ':' .. token
    local set = redis.pcall('SET', lock, value, 'PX', term)
    if set.err then return set end
    return value, token
end

local value = redis.pcall('GET', KEYS[1])
if value then
    if value.err then return value end
    local nonce, token = string.match(value, '^([0-9a-f]+):([1-9]%d*)$')
    if nonce == ARGV[1] then return 'granted ' .. token end
    if not nonce or #nonce ~= 32 or #token > 19 then token = '-' end
    return 'busy ' .. string.format('%.0f', redis.call('PTTL', KEYS[1])) .. ' ' .. token
end
local fault, token = grant(KEYS[1], KEYS[2], ARGV[1], ARGV[2], ARGV[3])
return token and 'granted ' .. token or fault
