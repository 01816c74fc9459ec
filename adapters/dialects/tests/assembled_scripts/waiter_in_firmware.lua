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
local function acquire(KEYS, ARGV, value)
if value then
    if value.err then return value end
    local nonce, token = string.match(value, '^([0-9a-f]+):([1-9]%d*)$')
    if nonce == ARGV[1] then return 'granted ' .. token end
    if not nonce or #nonce ~= 32 or #token > 19 then token = '-' end
    return 'busy ' .. string.format('%.0f', redis.call('PTTL', KEYS[1])) .. ' ' .. token
end
local fault, token = grant(KEYS[1], KEYS[2], ARGV[1], ARGV[2], ARGV[3])
return token and 'granted ' .. token or fault
end
local function read_reservation(keys)
    local key = string.gsub(keys[2], '__tenure:1:token', '__tenure:1:next', 1) .. ':' .. keys[1]
    local value = redis.pcall('GET', key)
    if type(value) ~= 'string' then return key end
    return key, string.match(value, '^(%x+) (%d+)$')
end

local function acquire_in_turn(keys, args, value, seniority)
    local id, age, ttl = string.match(seniority, '(%x+) (%d+) (%d+)')
    local key, owner, age_at_expiry = read_reservation(keys)
    local left = owner and tonumber(redis.pcall('PTTL', key)) or 0
    local is_behind = left > 0 and owner ~= id and age_at_expiry - left >= tonumber(age)
    if is_behind and not value then return 'busy ' .. left .. ' -' end

    local reply = acquire(keys, args, value)
    if is_behind or reply.err then return reply end
    if string.find(reply, '^granted') then
        if owner == id then redis.pcall('DEL', key) end
    elseif ttl ~= '0' then
        redis.pcall('SET', key, id .. ' ' .. age + ttl, 'PX', ttl)
    end
    return reply
end
local function wake(key)
    local prefix, name = string.match(key, '^(.-)__tenure:1:%l+:{....}:(.*)')
    name = name or key
    if string.find(name, '~', 1, true) then
        name = name:match('^(.+)~slot~%d+$') or name:match('^(.+)~queue~%d+$') or name:match('^(.+)~turnstile$') or name
    end
    redis.pcall('PUBLISH', (prefix or '') .. '__tenure:1:free:' .. name, key)
end
if #ARGV > 1 then return acquire_in_turn(KEYS, {ARGV[1], ARGV[2], ARGV[4]}, value, ARGV[3]) end

local key, owner = read_reservation(KEYS)
if owner ~= ARGV[1] then return 'gone' end
redis.pcall('DEL', key)
wake(KEYS[1])
return 'released'
