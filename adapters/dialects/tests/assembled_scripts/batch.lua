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
local acquire_without_cause = acquire_in_turn

local function acquire_in_turn(keys, args, value, seniority)
    local reply = acquire_without_cause(keys, args, value, seniority)
    local busy = not reply.err and string.match(reply, '^(busy %S+ )%-$')
    if not busy then return reply end

    if not value then return busy .. 'reserved' end
    if string.sub(value, 1, 8) == 'shared:1' then return reply end
    local _, owner = read_reservation(keys)
    if owner == string.match(seniority, '%x+') then return busy .. 'foreign' end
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
-- A grant raises the counter KEYS[1] for the requests after it too, so that their spare tokens cost no command. Only a
-- token's last nine digits are a number here. The spare ones go from `used + 1` to `last`.
local form, used, last = nil, 0, 0

local function take_spare(token, wanted)
    if wanted == 0 or #token > 18 then return end
    form = #token > 9 and string.sub(token, 1, -10) .. '%09d' or '%d'
    used = tonumber(string.sub(token, -9))
    last = math.min(used + wanted, 999999999)
    if redis.pcall('SET', KEYS[1], string.format(form, last), 'KEEPTTL').err then last = used end
end

local function grant_spare(lock, nonce, term)
    if used == last then return end
    local token = string.format(form, used + 1)
    local set = redis.pcall('SET', lock, nonce .. ':' .. token, 'NX', 'PX', term)
    if not set or set.err then return end
    used = used + 1
    return token
end

-- It must come before any other grant, whose token would be above the spare ones.
local function return_spare()
    if used < last then redis.pcall('SET', KEYS[1], string.format(form, used), 'KEEPTTL') end
    last = used
end

-- For each lock KEYS[i] after the counter KEYS[1], acquire it for the nonce ARGV[2i-2] and ARGV[2i-1] ms, or release it if
-- that is 0. ARGV[1] is the source of tokens. After those pairs comes each request's
-- seniority, which is empty unless it is a waiter's acquire.
-- Returns the replies, joined by commas. That of a request that failed is empty.
local try, keys, args, count = redis.pcall, KEYS, ARGV, #KEYS
local counter, counts = keys[1], args[1] == 'counter'
local reservations = counter and string.gsub(counter, '__tenure:1:token', '__tenure:1:next', 1) .. ':'
local replies = {}
for i = 2, count do
    local lock, nonce, term = keys[i], args[2 * i - 2], args[2 * i - 1]
    local seniority = args[2 * count + i - 2] or ''
    local is_open = term ~= '0' and (seniority == '' or not try('GET', reservations .. lock))
    local token = is_open and grant_spare(lock, nonce, term)
    local value, reply = not token and try('GET', lock), ''
    if token then
        reply = 'granted ' .. token
    elseif value and value.err then
        -- The request has failed.
    elseif term == '0' then
        if not value or string.sub(value, 1, 33) ~= nonce .. ':' then
            reply = 'gone'
        elseif try('DEL', lock) == 1 then
            wake(lock)
            reply = 'released'
        end
    elseif is_open and not value then
        return_spare()
        local _, _, drawn = pcall(grant, lock, counter, nonce, term, counts)
        if drawn then
            take_spare(drawn, count - i)
            reply = 'granted ' .. drawn
        end
    else
        if not value then return_spare() end
        local run = seniority == '' and acquire or acquire_in_turn
        local ended, result = pcall(run, {lock, counter}, {nonce, term, counts}, value, seniority)
        if ended and type(result) == 'string' then reply = result end
    end
    replies[i - 1] = reply
end
return_spare()
return table.concat(replies, ',')
