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

-- Does ARGV[1] for the grant of the lock KEYS[1] with the nonce ARGV[3] and the token ARGV[4]; see page.rs.
-- ARGV[2] has the records' hash tag. KEYS[2] is the published value; a take-over has its counter there, and that key in ARGV[2].
local try, lock, verb, nonce, token = redis.pcall, KEYS[1], ARGV[1], ARGV[3], ARGV[4]
local prefix = string.match(lock, '^(.-)__tenure:1:') or ''
local records = prefix .. '__tenure:1:holder:' .. string.match(ARGV[2], '{....}:')

local function failed(reply) return type(reply) == 'table' and reply.err end
local function done(reply) return failed(reply) and reply or 'done' end
local function lifetime() return string.format('%.0f', 2 * redis.call('PTTL', lock) + 90000) end

-- Returns the rest of a key's value, if that is readable and begins with `start`, and the key's error.
local function after(key, start)
    local text = try('GET', key)
    return type(text) == 'string' and string.sub(text, 1, #start) == start and string.sub(text, #start + 1), failed(text)
end

local function erase(value_key)
    local deleted = after(value_key, nonce .. ' ') and try('DEL', value_key)
    return failed(deleted) and deleted or done(try('DEL', records .. nonce))
end

local value = try('GET', lock)
-- A key of another type blocks the lock, and must not fail a whole list.
if failed(value) then return verb == 'read' and string.find(value.err, 'WRONGTYPE') and 'held' or value end
local holder, current = string.match(value or '', '^(' .. string.rep('[0-9a-f]', 32) .. '):([1-9]%d*)$')

if verb == 'read' then
    if not holder then return value and 'held' or 'gone' end
    local published, unreadable = after(KEYS[2], holder .. ' ')
    -- No page publishes this much, and a huge reply would close the connection.
    if unreadable or #(published or '') > 8192 then return 'held' end
    local record = string.match(after(records .. holder, current .. ' ') or '', '^%S+$') or '-'
    local left = string.format('%.0f', redis.call('PTTL', lock))
    return table.concat({'held', holder, current, left, record, published or '-'}, ' ')
end

-- A repeated acquire may have given the nonce another grant.
if verb == 'erase' then return holder == nonce and 'done' or erase(KEYS[2]) end

-- Only a server that accepts writes may confirm a grant. No key has this name.
local function confirmed(reply)
    local probe = try('DEL', records)
    local text = failed(probe) or ''
    return (string.find(text, 'READONLY') or string.find(text, 'NOREPLICAS')) and probe or reply
end

local takes = verb == 'take' or verb == 'take-counter'
if takes and holder == ARGV[5] then return current == token and 'gone' or confirmed('granted ' .. current) end
if holder ~= nonce or current ~= token then return 'gone' end
if verb == 'holds' then return confirmed('done') end

local record, start = records .. nonce, token .. ' tenure:1:nonce=' .. nonce .. '&'
if takes then
    if not after(record, start .. 'takeable=1&') then return 'gone' end
    local fault, drawn = grant(lock, KEYS[2], ARGV[5], ARGV[6], verb == 'take-counter')
    if drawn then erase(prefix .. ARGV[2]) end
    return drawn and 'granted ' .. drawn or fault
end

local published = after(KEYS[2], nonce .. ' ')
if verb == 'publish' then
    local edition = published and string.match(published, '^(%d+) ')
    if edition and tonumber(edition) > tonumber(ARGV[5]) then return 'gone' end
    return done(try('SET', KEYS[2], nonce .. ' ' .. ARGV[5] .. ' ' .. ARGV[6], 'PX', lifetime()))
end

local extended = published and try('PEXPIRE', KEYS[2], lifetime())
if failed(extended) then return extended end
if after(record, start) then return done(try('PEXPIRE', record, lifetime())) end
return done(try('SET', record, token .. ' ' .. ARGV[5], 'PX', lifetime()))
