-- A free lock without a reservation is granted here, before the functions below are created.
if not value and #ARGV > 1 then
    local reservation = string.gsub(KEYS[2], '__tenure:1:token', '__tenure:1:next', 1) .. ':' .. KEYS[1]
    if type(redis.pcall('GET', reservation)) ~= 'string' then
        local fault, token = grant(KEYS[1], KEYS[2], ARGV[1], ARGV[2], ARGV[4])
        return token and 'granted ' .. token or fault
    end
end

