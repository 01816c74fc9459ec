-- A grant raises the counter KEYS[1] for the requests after it too, so that their spare tokens cost no command. Only a
-- token's last nine digits are a number here. The spare ones go from `used + 1` to `last`.
local form, used, last = nil, 0, 0

local function take_spare(token, wanted)
    if wanted == 0 or #token > 18 then return end
    form = #token > 9 and string.sub(token, 1, -10) .. '%09d' or '%d'
    used = tonumber(string.sub(token, -9))
    last = math.min(used + wanted, 999999999)
    if redis.pcall('SET', KEYS[1], string.format(form, last), 'KEEPTTL').err then last = used end
end

local function grant_spare(lock, nonce, term)
    if used == last then return end
    local token = string.format(form, used + 1)
    local set = redis.pcall('SET', lock, nonce .. ':' .. token, 'NX', 'PX', term)
    if not set or set.err then return end
    used = used + 1
    return token
end

-- It must come before any other grant, whose token would be above the spare ones.
local function return_spare()
    if used < last then redis.pcall('SET', KEYS[1], string.format(form, used), 'KEEPTTL') end
    last = used
end

