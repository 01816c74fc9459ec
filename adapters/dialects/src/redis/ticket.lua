local try, lock, millis = redis.pcall, KEYS[1], tonumber(ARGV[3])
local value = try('GET', lock)
if type(value) == 'table' then return value end
if value ~= ARGV[1] .. ':' .. ARGV[2] then return 'gone' end
local left = try('PTTL', lock)
if type(left) == 'table' then return left end
local longest = math.max(left, millis)
local record = (string.match(lock, '^(.-)__tenure:1:') or '') .. ARGV[4] .. ARGV[1]
-- The record may be out of reach, but only a server that accepts writes may answer.
local noted = millis == 0 and try('DEL', record) or try('PEXPIRE', record, string.format('%.0f', 2 * longest + 90000))
if type(noted) == 'table' and (string.find(noted.err, 'READONLY') or string.find(noted.err, 'NOREPLICAS')) then return noted end
if millis > math.max(left, 0) then
    local set = try('PEXPIRE', lock, ARGV[3])
    if type(set) == 'table' then return set end
end
return string.format('left %.0f', longest)
