local function read_reservation(keys)
    local key = string.gsub(keys[2], '__tenure:1:token', '__tenure:1:next', 1) .. ':' .. keys[1]
    local value = redis.pcall('GET', key)
    if type(value) ~= 'string' then return key end
    return key, string.match(value, '^(%x+) (%d+)$')
end

local function acquire_in_turn(keys, args, value, seniority)
    local id, age, ttl = string.match(seniority, '(%x+) (%d+) (%d+)')
    local key, owner, age_at_expiry = read_reservation(keys)
    local left = owner and tonumber(redis.pcall('PTTL', key)) or 0
    local is_behind = left > 0 and owner ~= id and age_at_expiry - left >= tonumber(age)
    if is_behind and not value then return 'busy ' .. left .. ' -' end

    local reply = acquire(keys, args, value)
    if is_behind or reply.err then return reply end
    if string.find(reply, '^granted') then
        if owner == id then redis.pcall('DEL', key) end
    elseif ttl ~= '0' then
        redis.pcall('SET', key, id .. ' ' .. age + ttl, 'PX', ttl)
    end
    return reply
end
