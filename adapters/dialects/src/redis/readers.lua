-- Reads and writes the reader list in the lock KEYS[1]. The dialect `readers` specifies it.
local try, lock = redis.pcall, KEYS[1]

local function failed(reply) return type(reply) == 'table' and reply.err end
local function decimal(number) return string.format('%.0f', number) end
local function millis(micros) return decimal(math.ceil(micros / 1000)) end

-- Returns the list without its expired readers, or nothing if the value is not a reader list. The list is an array of
-- pieces of text, because formatting every reader again would take most of the script's time.
-- The reader with the nonce `wanted` is left out: `own` has its `token`, its `expiry` and the `index` of an empty piece
-- in its place. `count` is the number of the other readers, and `soonest` and `latest` are their expiries.
local function read_list(value, now, wanted)
    local sub = string.sub
    if sub(value, 1, 8) ~= 'shared:1' then return end
    local list, count, soonest, latest = {}, 0, math.huge, 0
    local piece_start, at = 1, 9
    -- `[0-9]` is faster than `%d`, and `+ 0` than `tonumber`.
    for start, nonce, digits, after in string.gmatch(value, '() ([0-9a-f]+):[1-9][0-9]*:([1-9][0-9]*)()') do
        if start ~= at or #nonce ~= 32 then return end
        local expiry = digits + 0
        if expiry > now and (nonce ~= wanted or list.own) then
            count = count + 1
            if expiry < soonest then soonest = expiry end
            if expiry > latest then latest = expiry end
        else
            list[#list + 1] = sub(value, piece_start, at - 1)
            piece_start = after
            if expiry > now then
                list[#list + 1] = ''
                list.own = {token = string.match(value, ':(%d+)', at), expiry = expiry, index = #list}
            end
        end
        at = after
    end
    if at <= #value then return end
    list[#list + 1] = piece_start == 1 and value or sub(value, piece_start)
    list.count, list.soonest, list.latest = count, soonest, latest
    return list
end

local function put_reader(list, index, nonce, token, expiry)
    list[index] = ' ' .. nonce .. ':' .. token .. ':' .. decimal(expiry)
    list.latest = math.max(list.latest, expiry)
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
local function store(list, now, reply)
    local latest = list.latest
    if latest == 0 then
        local freed = try('DEL', lock)
        if failed(freed) then return freed end
        wake(lock)
        return reply
    end
    local set = try('SET', lock, table.concat(list), 'PX', millis(latest - now))
    if failed(set) then return set end
    -- Some servers count PX from the start of the script, which is earlier than `now`.
    try('PEXPIREAT', lock, millis(latest))
    return reply
end

