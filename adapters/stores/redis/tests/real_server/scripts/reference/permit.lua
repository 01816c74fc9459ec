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

-- Reads and writes the reader list in the lock KEYS[1]. The dialect `readers` specifies it.
local try, lock = redis.pcall, KEYS[1]
-- Tenure's other keys and channels have the lock's prefix.
local prefix = string.match(lock, '^(.-)__tenure:1:') or ''

local function failed(reply) return type(reply) == 'table' and reply.err end
local function decimal(number) return string.format('%.0f', number) end
local function millis(micros) return decimal(math.ceil(micros / 1000)) end

-- Returns the readers that have not expired, or nothing if the value is not a reader list.
local function decode(value, now)
    if string.sub(value, 1, 8) ~= 'shared:1' then return end
    local readers, at = {}, 9
    while at <= #value do
        local nonce, token, expiry, after = string.match(value, '^ ([0-9a-f]+):([1-9]%d*):([1-9]%d*)()', at)
        if not nonce or #nonce ~= 32 then return end
        at, expiry = after, tonumber(expiry)
        if expiry > now then readers[#readers + 1] = {nonce = nonce, token = token, expiry = expiry} end
    end
    return readers
end

-- Returns whether a fair queue has a waiter that is alive. A dead one stays in the list until it is first in line, and
-- the list can outlive it by the TTL of any other waiter. Whatever cannot be read counts as alive.
local function has_waiter(queue)
    if redis.call('PTTL', queue) == -2 then return false end
    local start, tag = string.match(queue, '^(.-__tenure:1:)queue:(.......)')
    for index = 0, math.huge do
        local entry = try('LRANGE', queue, index, index)
        if failed(entry) or not tag then return true end
        if not entry[1] then return false end
        if try('PTTL', start .. 'place:' .. tag .. string.sub(entry[1], 1, 32)) ~= -2 then return true end
    end
end

-- Writes the list, or frees the lock if it is empty. Returns `reply`, or an error.
local function store(readers, now, reply)
    local entries, latest = {'shared:1'}, 0
    for index, reader in ipairs(readers) do
        entries[index + 1] = reader.nonce .. ':' .. reader.token .. ':' .. decimal(reader.expiry)
        latest = math.max(latest, reader.expiry)
    end
    if #readers == 0 then
        local freed = try('DEL', lock)
        if failed(freed) then return freed end
        try('PUBLISH', prefix .. '__tenure:1:free', lock)
        return reply
    end
    local set = try('SET', lock, table.concat(entries, ' '), 'PX', millis(latest - now))
    if failed(set) then return set end
    -- Some servers count PX from the start of the script, which is earlier than `now`.
    try('PEXPIREAT', lock, millis(latest))
    return reply
end

local function share(ARGV, grant)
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
end
-- Does ARGV[1] (acquire, renew or release) for the permit whose reader has the nonce ARGV[2] and whose slot has the nonce
-- ARGV[3], with a TTL of ARGV[4] ms. The last keys are the slots. An acquire also has the counter KEYS[2], the fair queue
-- KEYS[3], the turnstile KEYS[4] and the semaphore's queue KEYS[5], to which it yields if ARGV[5] is 'yield'. If ARGV[6]
-- is given, tokens are raised to the time.
local verb, reader, nonce, term, clock = ARGV[1], ARGV[2], ARGV[3], ARGV[4], ARGV[6]
local first = verb == 'acquire' and 6 or 2

local slot, token, spare
for index = first, #KEYS do
    local value = try('GET', KEYS[index])
    if failed(value) then return value end
    if not value then
        slot, spare = slot or index, slot
    elseif string.sub(value, 1, 33) == nonce .. ':' then
        slot, token = index, string.sub(value, 34)
        break
    end
end

if verb ~= 'acquire' then
    local reply = share({verb, reader, term})
    if failed(reply) then return reply end
    if not token then return 'gone' end
    local key = KEYS[slot]
    if verb == 'renew' then
        local kept = try('PEXPIRE', key, decimal(math.max(tonumber(try('PTTL', key)) or 0, term)))
        return failed(kept) and kept or reply
    end
    local freed = try('DEL', key)
    if failed(freed) then return freed end
    try('PUBLISH', prefix .. '__tenure:1:free', key)
    return reply
end

if not slot then
    local soonest
    for index = first, #KEYS do
        local left = redis.call('PTTL', KEYS[index])
        if left >= 0 then soonest = math.min(soonest or left, left) end
    end
    return 'busy ' .. decimal(soonest or -1) .. ' -'
end
if not token then
    local left = redis.call('PTTL', KEYS[4])
    if left == -2 and not spare and ARGV[5] == 'yield' then left = redis.call('PTTL', KEYS[5]) end
    if left ~= -2 then return 'busy ' .. decimal(left) .. ' -' end
end

local had_slot = token
local function take_slot()
    local fault
    if not token then fault, token = grant(KEYS[slot], KEYS[2], nonce, term, clock) end
    return not token and fault
end
-- The slot gets the lower token, as it does with two requests, but is taken only if the reader is admitted.
local function take_both(...)
    local fault = take_slot()
    if fault then return fault end
    return grant(...)
end

local reply = share({verb, reader, term, clock}, take_both)
if not failed(reply) and string.sub(reply, 1, 4) == 'busy' then return reply end
-- A repeat may find its reader without its slot.
local fault = failed(reply) and reply or take_slot()
if fault then
    if token and not had_slot then try('DEL', KEYS[slot]) end
    return fault
end
return reply .. ' ' .. slot - first .. ':' .. token
