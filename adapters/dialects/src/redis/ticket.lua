local try, lock, millis = redis.pcall, KEYS[1], tonumber(ARGV[3])
local value = try('GET', lock)
if type(value) == 'table' then return value end
if value ~= ARGV[1] .. ':' .. ARGV[2] then return 'gone' end
local left = try('PTTL', lock)
if type(left) == 'table' then return left end
local record = (string.match(lock, '^(.-)__tenure:1:') or '') .. ARGV[4] .. ARGV[1]
if millis == 0 then
    try('DEL', record)
elseif left < millis then
    local set = try('PEXPIRE', lock, ARGV[3])
    if type(set) == 'table' then return set end
    try('PEXPIRE', record, string.format('%.0f', 2 * millis + 90000))
end
return string.format('left %.0f', math.max(left, millis))
