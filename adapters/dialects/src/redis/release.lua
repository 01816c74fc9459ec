local value = redis.pcall('GET', KEYS[1])
if value and value.err then return value end
if not value or string.sub(value, 1, 33) ~= ARGV[1] .. ':' then return 'gone' end
local freed = redis.pcall('DEL', KEYS[1])
if freed ~= 1 then return freed end
wake(KEYS[1])
return 'released'
