-- Set the fence KEYS[1] to the token ARGV[2] if it has the token ARGV[1].
local highest = redis.pcall('GET', KEYS[1])
if type(highest) == 'table' then return highest end
if highest and not string.find(highest, '^[1-9]%d*$') then return redis.error_reply('TENUREFENCE ' .. KEYS[1]) end
if highest ~= ARGV[1] then return 'other' end
local set = redis.pcall('SET', KEYS[1], ARGV[2])
if set.err then return set end
return 'reset'
