-- Keep each lock KEYS[i] of the nonce ARGV[2i-1] for another ARGV[2i] ms, as renew.lua keeps one. Never creates any.
-- Answers a letter for each: (k)ept, (g)one, or (f)ailed, which renew.lua will say more about.
local answers = {}
for i, key in ipairs(KEYS) do
    local value = redis.pcall('GET', key)
    if type(value) == 'table' then
        answers[i] = 'f'
    elseif not value or string.sub(value, 1, 33) ~= ARGV[2 * i - 1] .. ':' then
        answers[i] = 'g'
    else
        local left, term = tonumber(redis.pcall('PTTL', key)) or 0, ARGV[2 * i]
        answers[i] = type(redis.pcall('PEXPIRE', key, left > tonumber(term) and left or term)) == 'table' and 'f' or 'k'
    end
end
return table.concat(answers)
