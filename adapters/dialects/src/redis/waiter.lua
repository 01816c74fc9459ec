if #ARGV > 1 then return acquire_in_turn(KEYS, {ARGV[1], ARGV[2], ARGV[4]}, value, ARGV[3]) end

local key, owner = read_reservation(KEYS)
if owner ~= ARGV[1] then return 'gone' end
redis.pcall('DEL', key)
wake(KEYS[1])
return 'released'
