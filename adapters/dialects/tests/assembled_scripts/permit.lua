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

local function wake(key)
    local prefix, name = string.match(key, '^(.-)__tenure:1:%l+:{....}:(.*)')
    name = name or key
    if string.find(name, '~', 1, true) then
        name = name:match('^(.+)~slot~%d+$') or name:match('^(.+)~queue~%d+$') or name:match('^(.+)~turnstile$') or name
    end
    redis.pcall('PUBLISH', (prefix or '') .. '__tenure:1:free:' .. name, key)
end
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

local function share(ARGV, grant)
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
end
-- Does ARGV[1] (acquire, renew or release) for the permit whose reader has the nonce ARGV[2] and whose slot has the nonce
-- ARGV[3], with a TTL of ARGV[4] ms. The last keys are the slots. An acquire also has the counter KEYS[2], the fair queue
-- KEYS[3], the turnstile KEYS[4] and the semaphore's queue KEYS[5], to which it yields if ARGV[5] is 'yield'. If ARGV[6]
-- is given, tokens are not raised to the time.
local verb, reader, nonce, term, counts = ARGV[1], ARGV[2], ARGV[3], ARGV[4], ARGV[6]
local first = verb == 'acquire' and 6 or 2

-- It looks past a free slot, because a repeated request may own a later one.
local keys, find, own_start = KEYS, string.find, nonce .. ':'
local slot, token, spare
for index = first, #keys do
    local value = try('GET', keys[index])
    if not value then
        slot, spare = slot or index, slot
    elseif value.err then
        return value
    elseif find(value, own_start, 1, true) == 1 then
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
        local kept = try('PEXPIRE', key, decimal(math.max(tonumber(try('PTTL', key)) or 0, tonumber(term))))
        return failed(kept) and kept or reply
    end
    local freed = try('DEL', key)
    if failed(freed) then return freed end
    wake(key)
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
    if not token then fault, token = grant(KEYS[slot], KEYS[2], nonce, term, counts) end
    return not token and fault
end
-- The slot gets the lower token, as it does with two requests, but is taken only if the reader is admitted.
local function take_both(key, counter)
    local fault = take_slot()
    if fault then return fault end
    -- A slot that was granted just now has raised the counter to the time.
    return grant(key, counter, reader, term, counts or not had_slot)
end

local reply = share({verb, reader, term}, take_both)
if not failed(reply) and string.sub(reply, 1, 4) == 'busy' then return reply end
-- A repeat may find its reader without its slot.
local fault = failed(reply) and reply or take_slot()
if fault then
    if token and not had_slot then try('DEL', KEYS[slot]) end
    return fault
end
return reply .. ' ' .. slot - first .. ':' .. token
