local value = redis.pcall('GET', KEYS[1])
if type(value) == 'table' then return value end
if not value or string.sub(value, 1, 33) ~= ARGV[1] .. ':' then return 'gone' end
local left = tonumber(redis.pcall('PTTL', KEYS[1])) or 0
local set = redis.pcall('PEXPIRE', KEYS[1], left > tonumber(ARGV[2]) and left or ARGV[2])
if type(set) == 'table' then return set end
return 'renewed'
