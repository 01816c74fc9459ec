-- Checks the reader's token ARGV[1] against the fence KEYS[1] and its note KEYS[2], which is `at written` with 0 for no
-- writer. With ARGV[2] it installs the token. With KEYS[3] it also answers with that key's value.
local token = ARGV[1]
-- As strings of digits, since a Lua number is exact only up to 2^53.
local function above(a, b) return #a > #b or (#a == #b and a > b) end

local highest = redis.pcall('GET', KEYS[1])
if type(highest) == 'table' then return highest end
if highest and not string.find(highest, '^[1-9]%d*$') then return redis.error_reply('TENUREFENCE ' .. KEYS[1]) end
highest = highest or '0'
local note = redis.pcall('GET', KEYS[2])
if type(note) == 'table' then return note end
local written = string.match(note or '', '^' .. highest .. ' (%d+)$') or highest
if above(written, token) then return 'stale ' .. written end

if ARGV[2] and above(token, highest) then
    -- The note first: it does not apply until the fence is raised.
    local set = redis.pcall('SET', KEYS[2], token .. ' ' .. written)
    if set.err then return set end
    set = redis.pcall('SET', KEYS[1], token)
    if set.err then return set end
end
local value = KEYS[3] and redis.pcall('GET', KEYS[3])
if type(value) == 'table' then return value end
return value and 'value ' .. value or 'admitted'
