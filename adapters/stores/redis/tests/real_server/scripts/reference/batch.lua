local function grant(lock, counter, nonce, term, clock)
    local raised = redis.pcall('INCR', counter)
    if type(raised) == 'table' then
        for _, fault in ipairs({'WRONGTYPE', 'not an integer', 'overflow'}) do
            if string.find(raised.err, fault, 1, true) then return redis.error_reply('TENURECOUNTER ' .. counter) end
        end
        return raised
    end
    if raised < 1 then return redis.error_reply('TENURECOUNTER ' .. counter) end
    local token = raised < 2^31 and string.format('%d', raised) or redis.call('GET', counter)
    if clock then
        local time = redis.pcall('TIME')
        if time.err then return time end
        local now = time[1] .. string.sub('00000' .. time[2], -6)
        if tonumber(now) > raised then
            local set = redis.pcall('SET', counter, now)
            if set.err then return set end
            token = now
        end
    end
    local value = nonce .. ':' .. token
    local set = redis.pcall('SET', lock, value, 'PX', term)
    if set.err then return set end
    return value, token
end

local function acquire(KEYS, ARGV)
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
end
local function release(KEYS, ARGV)
local value = redis.pcall('GET', KEYS[1])
if value and value.err then return value end
if not value or string.sub(value, 1, 33) ~= ARGV[1] .. ':' then return 'gone' end
local freed = redis.pcall('DEL', KEYS[1])
if freed ~= 1 then return freed end
redis.pcall('PUBLISH', ARGV[2] or '__tenure:1:free', KEYS[1])
return 'released'
end
local function read_reservation(keys)
    local prefix, tag = string.match(keys[2], '^(.-)__tenure:1:token(.*)')
    local key = prefix .. '__tenure:1:next' .. tag .. ':' .. keys[1]
    local value = redis.pcall('GET', key)
    if type(value) ~= 'string' then return key end
    return key, string.match(value, '^(%x+) (%d+)$')
end

local function acquire_in_turn(keys, args, seniority)
    local id, age, ttl = string.match(seniority, '(%x+) (%d+) (%d+)')
    local key, owner, age_at_expiry = read_reservation(keys)
    local left = owner and tonumber(redis.pcall('PTTL', key)) or 0
    local is_behind = left > 0 and owner ~= id and age_at_expiry - left >= tonumber(age)
    if is_behind and not redis.pcall('GET', keys[1]) then return 'busy ' .. left .. ' -' end

    local reply = acquire(keys, args)
    if is_behind or reply.err then return reply end
    if string.find(reply, '^granted') then
        if owner == id then redis.pcall('DEL', key) end
    elseif ttl ~= '0' then
        redis.pcall('SET', key, id .. ' ' .. age + ttl, 'PX', ttl)
    end
    return reply
end
local acquire_without_cause = acquire_in_turn

local function acquire_in_turn(keys, args, seniority)
    local reply = acquire_without_cause(keys, args, seniority)
    local busy = not reply.err and string.match(reply, '^(busy %S+ )%-$')
    if not busy then return reply end

    local value = redis.pcall('GET', keys[1])
    if not value then return busy .. 'reserved' end
    if string.sub(value, 1, 8) == 'shared:1' then return reply end
    local _, owner = read_reservation(keys)
    if owner == string.match(seniority, '%x+') then return busy .. 'foreign' end
    return reply
end

-- For each lock KEYS[i] after the counter KEYS[1], acquire it for the nonce ARGV[2i-1] and ARGV[2i] ms, or release it if
-- that is 0. ARGV[1] is the channel of releases, and ARGV[2] the source of tokens. After those pairs comes each request's
-- seniority, which is empty unless it is a waiter's acquire.
-- Returns the replies, joined by commas. That of a request that failed is empty.
local replies, keys, args = {}, {false, KEYS[1]}, {false, false, ARGV[2] == 'clock'}
for i = 2, #KEYS do
    local run, second = acquire, ARGV[2 * i]
    local seniority = ARGV[2 * #KEYS + i - 1] or ''
    if seniority ~= '' then run = acquire_in_turn end
    if second == '0' then run, second = release, ARGV[1] end
    keys[1], args[1], args[2] = KEYS[i], ARGV[2 * i - 1], second
    local ended, reply = pcall(run, keys, args, seniority)
    replies[i - 1] = ended and type(reply) == 'string' and reply or ''
end
return table.concat(replies, ',')
