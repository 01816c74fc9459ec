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
-- Do ARGV[1] (enqueue, claim, renew or release) at the lock KEYS[1] with the queue KEYS[3], for the nonce ARGV[2]
-- of the client ARGV[3] and a term of ARGV[4] ms. Tokens come from the counter KEYS[2], and are raised to the
-- server's time if ARGV[5] is given.
--
-- The queue is a list of nonces, each with its client and for how many ms the lock is handed to it. That a place is
-- still kept, a key of its own says; it lives beside the queue, has those ms as its value, and expires. A second
-- key marks a waiter whose client was subscribed to this server at the waiter's latest request.
--
-- It runs twice in each turn of a lock. A function that shared these variables would be put together anew every time.
local call, try, sub = redis.call, redis.pcall, string.sub
local lock, counter, queue = KEYS[1], KEYS[2], KEYS[3]
local verb, nonce, client, term, counts = ARGV[1], ARGV[2], ARGV[3], ARGV[4], ARGV[5]
-- The other keys and the channels have the same prefix as the counter.
local prefix = sub(counter, 1, string.find(counter, '__tenure:1:', 1, true) - 1)
local tag = sub(queue, #prefix + 18, #prefix + 24)

local PLACE, MARK, TURN = '__tenure:1:place:', '__tenure:1:subscribed:', '__tenure:1:turn:'
-- Whoever is handed the lock has it for so many ms, and for a term once it claims or renews it.
local HANDED = '5000'
-- The next in line looks after so many ms whether its call was lost, those behind it later.
local LOOK, LATEST_LOOK = 500, 5000

-- While a slot moves in a cluster, a place may be at the other node already. It is found again later.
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
    try('DEL', prefix .. MARK .. tag .. nonce)
    return waited == 1 and 'released' or 'gone'
end

-- It is given back, or its term ran out, or somebody freed it who knows of no queue. It goes to the first waiter whose
-- place is still kept, who alone is called.
if verb == 'release' or not value then
    local first, called, token
    repeat
        first = try('LPOP', queue)
        if not first or first.err then
            value = first
            break
        end
        local next = sub(first, 1, 32)
        -- A place that is out of reach counts as kept, and runs out where it is.
        local kept = try('DEL', prefix .. PLACE .. tag .. next) ~= 0
        called = sub(first, 33, 48)
        -- Skip a waiter that has lost its subscription. Unlike PUBLISH, NUMSUB does not count pattern subscribers.
        local marked = try('DEL', prefix .. MARK .. tag .. next) == 1
        if marked and called ~= client and try('PUBSUB', 'NUMSUB', prefix .. TURN .. called)[2] == 0 then kept = false end
        if kept then value, token = grant(lock, counter, next, sub(first, 49), counts) end
    until kept

    if token then
        -- The server writes first to whom it had something for last. With something for us already, the next
        -- hears of its turn before we hear that we are done, and a lock goes round a fifth faster.
        if verb == 'release' and called ~= client then try('PUBLISH', prefix .. TURN .. client, '') end
        -- Whoever may not publish has handed it on all the same: the next finds out when it looks.
        try('PUBLISH', prefix .. TURN .. called, value)
    elseif verb == 'release' then
        -- If there is no token for the next, the lock is free all the same, and the next is told why when it looks.
        local freed = try('DEL', lock)
        if type(freed) == 'table' then return freed end
        wake(lock)
    elseif verb == 'enqueue' and not first then
        value = grant(lock, counter, nonce, term, counts)
    end
    if verb == 'release' then return 'released' end
    if value and value.err then return value end
    ours = value and sub(value, 1, 32) == nonce
end
if ours then
    -- A request that arrives late must not undo a ticket's extension.
    local left = tonumber(try('PTTL', lock)) or 0
    if left > tonumber(term) then term = left end
    local kept = try('PEXPIRE', lock, term)
    if type(kept) == 'table' then return kept end
    return verb == 'renew' and 'renewed' or 'granted ' .. sub(value, 34)
end

local millis = tonumber(term)
local handed = millis < tonumber(HANDED) and term or HANDED
local place, entry = prefix .. PLACE .. tag .. nonce, nonce .. client .. handed
-- How many are before it, if it has a place.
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
-- A counter with a hash tag may be in a cluster, where a node counts only its own subscribers and locks move.
if not string.find(counter, '{', 1, true) then
    local mark = prefix .. MARK .. tag .. nonce
    local subscribers = try('PUBSUB', 'NUMSUB', prefix .. TURN .. client)[2] or 0
    if subscribers == 0 then
        try('DEL', mark)
    elseif verb == 'claim' then
        -- A poll normally writes nothing.
        try('SET', mark, '1', 'NX', 'PX', term)
    else
        try('SET', mark, '1', 'PX', term)
    end
end
-- The queue is gone a second after the last place, whoever dies, and so need not be put off for every one.
if verb ~= 'claim' and call('PTTL', queue) < millis then call('PEXPIRE', queue, millis + 1000) end
if verb == 'renew' then return 'renewed' end

local look = math.min(LOOK * (ahead + 1), LATEST_LOOK)
if ahead == 0 then
    local left = call('PTTL', lock)
    if left >= 0 then look = math.min(look, left + 1) end
end
return string.format(verb == 'enqueue' and 'queued %d' or 'wait %d', look)
