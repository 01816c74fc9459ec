if value then
    if value.err then return value end
    local nonce, token = string.match(value, '^([0-9a-f]+):([1-9]%d*)$')
    if nonce == ARGV[1] then return 'granted ' .. token end
    if not nonce or #nonce ~= 32 or #token > 19 then token = '-' end
    return 'busy ' .. string.format('%.0f', redis.call('PTTL', KEYS[1])) .. ' ' .. token
end
local fault, token = grant(KEYS[1], KEYS[2], ARGV[1], ARGV[2], ARGV[3])
return token and 'granted ' .. token or fault
