-- The queue script as released before waiters were marked as subscribed, without its comments. Do not change it.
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
local call, try, sub = redis.call, redis.pcall, string.sub
local lock, counter, queue = KEYS[1], KEYS[2], KEYS[3]
local verb, nonce, client, term, clock = ARGV[1], ARGV[2], ARGV[3], ARGV[4], ARGV[5]
local prefix = sub(counter, 1, string.find(counter, '__tenure:1:', 1, true) - 1)
local tag = sub(queue, #prefix + 18, #prefix + 24)
local PLACE, TURN = '__tenure:1:place:', '__tenure:1:turn:'
local HANDED = '5000'
local LOOK, LATEST_LOOK = 500, 5000
local function fault(answer)
    if not string.find(answer.err, 'non local key', 1, true) then return answer end
    return redis.error_reply('TRYAGAIN ' .. KEYS[1] .. ' is on its way to another node')
end
local value = try('GET', lock)
if value and value.err then return value end
local ours = value and sub(value, 1, 32) == nonce
if verb == 'release' and not ours then
    local place = prefix .. PLACE .. tag .. nonce
    local handed = try('GET', place)
    if not handed then return 'gone' end
    if handed.err then return fault(handed) end
    local waited = call('LREM', queue, '1', nonce .. client .. handed)
    call('DEL', place)
    return waited == 1 and 'released' or 'gone'
end
if verb == 'release' or not value then
    local first, token
    repeat
        first = try('LPOP', queue)
        if not first or first.err then
            value = first
            break
        end
        local next = sub(first, 1, 32)
        local kept = try('DEL', prefix .. PLACE .. tag .. next) ~= 0
        if kept then value, token = grant(lock, counter, next, sub(first, 49), clock) end
    until kept
    if token then
        local called = sub(first, 33, 48)
        if verb == 'release' and called ~= client then try('PUBLISH', prefix .. TURN .. client, '') end
        try('PUBLISH', prefix .. TURN .. called, value)
    elseif verb == 'release' then
        local freed = try('DEL', lock)
        if type(freed) == 'table' then return freed end
        try('PUBLISH', prefix .. '__tenure:1:free', lock)
    elseif verb == 'enqueue' and not first then
        value = grant(lock, counter, nonce, term, clock)
    end
    if verb == 'release' then return 'released' end
    if value and value.err then return value end
    ours = value and sub(value, 1, 32) == nonce
end
if ours then
    local left = tonumber(try('PTTL', lock)) or 0
    if left > tonumber(term) then term = left end
    local kept = try('PEXPIRE', lock, term)
    if type(kept) == 'table' then return kept end
    return verb == 'renew' and 'renewed' or 'granted ' .. sub(value, 34)
end
local millis = tonumber(term)
local handed = millis < tonumber(HANDED) and term or HANDED
local place, entry = prefix .. PLACE .. tag .. nonce, nonce .. client .. handed
local ahead
if verb == 'enqueue' then
    local begun = try('SET', place, handed, 'NX', 'PX', term)
    if begun and begun.err then return fault(begun) end
    if not begun then
        call('PEXPIRE', place, term)
        ahead = call('LPOS', queue, entry)
    end
    if not ahead then
        local waiting = try('RPUSH', queue, entry)
        if type(waiting) == 'table' then
            call('DEL', place)
            return waiting
        end
        ahead = waiting - 1
    end
else
    local kept
    if verb == 'renew' then kept = try('PEXPIRE', place, term) else kept = try('EXISTS', place) end
    if type(kept) == 'table' then return fault(kept) end
    ahead = kept == 1 and call('LPOS', queue, entry)
    if not ahead then return 'gone' end
end
if verb ~= 'claim' and call('PTTL', queue) < millis then call('PEXPIRE', queue, millis + 1000) end
if verb == 'renew' then return 'renewed' end
local look = math.min(LOOK * (ahead + 1), LATEST_LOOK)
if ahead == 0 then
    local left = call('PTTL', lock)
    if left >= 0 then look = math.min(look, left + 1) end
end
return string.format(verb == 'enqueue' and 'queued %d' or 'wait %d', look)
