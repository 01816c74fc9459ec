-- Shadows `redis` for the script that follows. A command that the server lacks or forbids is replaced by others.
local redis = (function(try, error_reply)
    local function failed(reply) return type(reply) == 'table' and reply.err end
    local function unavailable(reply)
        local text = failed(reply)
        return text and (string.find(text, 'called from ') or string.find(text, ' run th'))
    end

    local substitutes = {}
    function substitutes.GET(key) return try('GETEX', key) end
    function substitutes.INCR(key) return try('INCRBY', key, '1') end
    function substitutes.DEL(key)
        local reply = try('UNLINK', key)
        if unavailable(reply) then return try('PEXPIRE', key, '0') end
        return reply
    end
    -- Its arguments are none, PX ms, or NX PX ms.
    function substitutes.SET(key, value, first, second, third)
        if not first then return try('MSET', key, value) end
        if first == 'NX' then
            local existing = try('GET', key)
            if existing then return failed(existing) and existing end
        end
        return try('PSETEX', key, third or second, value)
    end
    -- A key may live longer than was asked, but never shorter.
    function substitutes.PEXPIRE(key, millis)
        local value = try('GET', key)
        if not value then return 0 end
        if not failed(value) and not failed(try('SET', key, value, 'PX', millis)) then return 1 end
        return try('EXPIRE', key, string.format('%.0f', math.ceil(millis / 1000)))
    end
    -- TTL rounds to the nearest second, and observers rely on a lower bound.
    function substitutes.PTTL(key)
        local seconds = try('TTL', key)
        if failed(seconds) or seconds < 0 then return seconds end
        return math.max(seconds * 1000 - 500, 0)
    end
    function substitutes.EXISTS(key)
        local millis = try('PTTL', key)
        if failed(millis) then return millis end
        return millis == -2 and 0 or 1
    end
    function substitutes.LPOS(key, wanted)
        local entries = try('LRANGE', key, '0', '-1')
        if failed(entries) then return entries end
        for index, entry in ipairs(entries) do
            if entry == wanted then return index - 1 end
        end
        return false
    end
    function substitutes.HSET(...)
        local reply = try('HMSET', ...)
        return failed(reply) and reply or 1
    end
    function substitutes.HGET(key, field)
        local values = try('HMGET', key, field)
        return failed(values) and values or values[1]
    end

    local function protected(command, ...)
        local reply = try(command, ...)
        if not (unavailable(reply) and substitutes[command]) then return reply end
        local substituted = substitutes[command](...)
        if unavailable(substituted) then return reply end
        return substituted
    end
    local function raising(...)
        local reply = protected(...)
        if failed(reply) then error(reply) end
        return reply
    end
    return {call = raising, pcall = protected, error_reply = error_reply}
end)(redis.pcall, redis.error_reply)
