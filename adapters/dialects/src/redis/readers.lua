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

