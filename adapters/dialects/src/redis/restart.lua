local info = redis.pcall('INFO', 'server')
if type(info) ~= 'string' or not string.find(info, '_mode:standalone') then return 'skipped' end
local id, seconds = string.match(info, '\nrun_id:(%x+)'), string.match(info, '\nuptime_in_seconds:(%d+)')
if not id or #id < 16 or not seconds then return 'skipped' end
local fraction = string.match(info, '\nserver_time_usec:%d+(%d%d%d)%d%d%d\r') or 0
local uptime = math.max(seconds * 1000 - 1000 + fraction, 0)

local stored = redis.pcall('GET', KEYS[1])
if type(stored) == 'table' then return stored end
local short = string.sub(id, 1, 16)
local restarted = (stored and stored ~= id) or (ARGV[1] and ARGV[1] ~= short)
local value = restarted and id .. ' restarted' or id
if value ~= stored then redis.pcall('SET', KEYS[1], value) end
return (restarted and 'restarted ' or 'running ') .. short .. string.format(' %.0f', uptime)
