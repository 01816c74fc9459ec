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
