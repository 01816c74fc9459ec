-- Shadows `redis` for the script that follows, so that two scripts can run at the same moment. The time in microseconds
-- is in `test:now`, and the keys' expiries in ms are in `test:expiries`. Published messages go to `test:messages`, and
-- the command in `test:denied` fails.
local redis = (function(try, error_reply)
    local now, denied = try('GET', 'test:now'), try('GET', 'test:denied')
    local now_ms = tonumber(string.sub(now, 1, -4))

    local function expire_at(key, millis)
        if try('EXISTS', key) == 0 then return 0 end
        try('HSET', 'test:expiries', key, string.format('%.0f', millis))
        return 1
    end

    local simulated = {PEXPIREAT = expire_at}
    function simulated.TIME() return {string.sub(now, 1, -7), tostring(tonumber(string.sub(now, -6)))} end
    -- The references publish all releases on one channel, so a lock's name is left out of it.
    function simulated.PUBLISH(channel, message)
        return try('APPEND', 'test:messages', string.gsub(channel, 'free:.*', 'free') .. '=' .. message .. ' ')
    end
    function simulated.PEXPIRE(key, millis) return expire_at(key, now_ms + millis) end
    function simulated.DEL(key)
        try('HDEL', 'test:expiries', key)
        return try('DEL', key)
    end
    -- Its arguments are none, KEEPTTL, PX ms, or NX PX ms.
    function simulated.SET(key, value, first, second, third)
        if first == 'KEEPTTL' then return try('SET', key, value) end
        if first == 'NX' and try('EXISTS', key) == 1 then return false end
        local millis = third or second
        simulated.DEL(key)
        local reply = try('SET', key, value)
        if millis then simulated.PEXPIRE(key, millis) end
        return reply
    end
    function simulated.PTTL(key)
        local expiry = try('HGET', 'test:expiries', key)
        return expiry and expiry - now_ms or try('PTTL', key)
    end

    local function protected(command, ...)
        if command == denied then return error_reply('NOPERM ' .. command) end
        if simulated[command] then return simulated[command](...) end
        return try(command, ...)
    end
    local function raising(...)
        local reply = protected(...)
        if type(reply) == 'table' and reply.err then error(reply) end
        return reply
    end

    for _, key in ipairs(try('HKEYS', 'test:expiries')) do
        if simulated.PTTL(key) < 0 then simulated.DEL(key) end
    end
    return {call = raising, pcall = protected, error_reply = error_reply}
end)(redis.pcall, redis.error_reply)

