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

-- Does ARGV[1] at the lock KEYS[1]. The key of a holder's record is ARGV[2] and its nonce.
--   status: answers with the mode, and a line for each grant. The mode is followed by ' waiting' if the fair queue,
--           whose key is ARGV[3] and ARGV[4], holds off readers.
--   record: stores ARGV[4] for the nonce ARGV[3], if that holds the lock.
--   forget: deletes the record of the nonce ARGV[3].
--   break:  frees the grant with the token ARGV[3].
-- Tenure's other keys have the lock's prefix.
local prefix = string.match(lock, '^(.-)__tenure:1:') or ''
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
    local list = read_list(value, now)
    if list then
        grants = {}
        for nonce, token, expiry in string.gmatch(table.concat(list), ' (%x+):(%d+):(%d+)') do
            grants[#grants + 1] = {nonce = nonce, token = token, expiry = tonumber(expiry)}
        end
    end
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
        local rest = read_list('shared:1', now)
        for _, other in ipairs(grants) do put_reader(rest, #rest + 1, other.nonce, other.token, other.expiry) end
        local reply = store(rest, now, 'freed ' .. left)
        if not failed(reply) then try('DEL', key) end
        return reply
    end
end
return verb == 'status' and table.concat(lines, '\n') or 'gone'
