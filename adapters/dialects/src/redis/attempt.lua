-- Without arguments, answers with the attempt in KEYS[1], which is a token, a space and a text. Otherwise stores the
-- token ARGV[1] and the text ARGV[2] there, unless the attempt has a higher token, or has this one and has ended.
local stored = redis.pcall('GET', KEYS[1])
if type(stored) == 'table' then return stored end
if not ARGV[1] then return stored or 'none' end
local token = string.match(stored or '', '^%d+') or ''
-- As strings of digits, since a Lua number is exact only up to 2^53.
if #token > #ARGV[1] or (#token == #ARGV[1] and token > ARGV[1]) then return 'gone' end
if token == ARGV[1] and string.find(stored, '&ended=', 1, true) then return 'gone' end
local set = redis.pcall('SET', KEYS[1], ARGV[1] .. ' ' .. ARGV[2])
if set.err then return set end
return 'recorded'
