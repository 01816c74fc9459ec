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
