local acquire_without_cause = acquire_in_turn

local function acquire_in_turn(keys, args, value, seniority)
    local reply = acquire_without_cause(keys, args, value, seniority)
    local busy = not reply.err and string.match(reply, '^(busy %S+ )%-$')
    if not busy then return reply end

    if not value then return busy .. 'reserved' end
    if string.sub(value, 1, 8) == 'shared:1' then return reply end
    local _, owner = read_reservation(keys)
    if owner == string.match(seniority, '%x+') then return busy .. 'foreign' end
    return reply
end

