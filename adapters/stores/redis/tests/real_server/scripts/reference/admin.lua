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

-- Does ARGV[1] at the lock KEYS[1]. The key of a holder's record is ARGV[2] and its nonce.
--   status: answers with the mode, and a line for each grant. The mode is followed by ' waiting' if the fair queue,
--           whose key is ARGV[3] and ARGV[4], holds off readers.
--   record: stores ARGV[4] for the nonce ARGV[3], if that holds the lock.
--   forget: deletes the record of the nonce ARGV[3].
--   break:  frees the grant with the token ARGV[3].
local verb, records, named = ARGV[1], prefix .. ARGV[2], ARGV[3]
if verb == 'forget' then
    local deleted = try('DEL', records .. named)
    return failed(deleted) and deleted or 'gone'
end

local value = try('GET', lock)
if failed(value) then return value end
local function with_waiter(mode)
    if verb ~= 'status' or mode == 'held' or (named or '') == '' then return mode end
    local read, found = pcall(has_waiter, prefix .. named .. ARGV[4])
    return read and found and mode .. ' waiting' or mode
end
if not value then return verb == 'status' and with_waiter('free') or 'gone' end
local mode, now, grants, ttl = 'shared', 0, nil, redis.call('PTTL', lock)
-- Every Tenure lock expires. Without an expiry, only the entries of readers are too specific to be data.
if ttl < 0 and string.sub(value, 1, 9) ~= 'shared:1 ' then value = '' end
if string.sub(value, 1, 7) == 'shared:' then
    local time = try('TIME')
    if failed(time) then return time end
    now = time[1] * 1000000 + time[2]
    grants = decode(value, now)
end
if not grants then
    local nonce, token = string.match(value, '^(' .. string.rep('[0-9a-f]', 32) .. '):([-0-9]+)$')
    mode = 'held'
    grants = {{nonce = nonce or '-', token = token or '-', expiry = now + ttl * 1000}}
end

local lines = {with_waiter(mode)}
for index, grant in ipairs(grants) do
    local key, left = records .. grant.nonce, millis(grant.expiry - now)
    if verb == 'status' then
        -- A record that is missing or out of reach is left out.
        local record = string.match(tostring(try('GET', key)), '^%d+ %S+$') or '- -'
        lines[index + 1] = table.concat({grant.nonce, grant.token, left, record}, ' ')
    elseif verb == 'record' and grant.nonce == named then
        local set = try('SET', key, ARGV[4], 'PX', decimal(2 * left + 90000))
        return failed(set) and set or 'recorded'
    elseif verb == 'break' and grant.token == named then
        table.remove(grants, index)
        local reply = store(grants, now, 'freed ' .. left)
        if not failed(reply) then try('DEL', key) end
        return reply
    end
end
return verb == 'status' and table.concat(lines, '\n') or 'gone'
