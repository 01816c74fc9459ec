local function wake(key)
    local prefix, name = string.match(key, '^(.-)__tenure:1:%l+:{....}:(.*)')
    name = name or key
    if string.find(name, '~', 1, true) then
        name = name:match('^(.+)~slot~%d+$') or name:match('^(.+)~queue~%d+$') or name:match('^(.+)~turnstile$') or name
    end
    redis.pcall('PUBLISH', (prefix or '') .. '__tenure:1:free:' .. name, key)
end
local value = redis.pcall('GET', KEYS[1])
if value and value.err then return value end
if not value or string.sub(value, 1, 33) ~= ARGV[1] .. ':' then return 'gone' end
local freed = redis.pcall('DEL', KEYS[1])
if freed ~= 1 then return freed end
wake(KEYS[1])
return 'released'
