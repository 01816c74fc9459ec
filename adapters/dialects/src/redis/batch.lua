-- For each lock KEYS[i] after the counter KEYS[1], acquire it for the nonce ARGV[2i-2] and ARGV[2i-1] ms, or release it if
-- that is 0. ARGV[1] is the source of tokens. After those pairs comes each request's
-- seniority, which is empty unless it is a waiter's acquire.
-- Returns the replies, joined by commas. That of a request that failed is empty.
local try, keys, args, count = redis.pcall, KEYS, ARGV, #KEYS
local counter, counts = keys[1], args[1] == 'counter'
local reservations = counter and string.gsub(counter, '__tenure:1:token', '__tenure:1:next', 1) .. ':'
local replies = {}
for i = 2, count do
    local lock, nonce, term = keys[i], args[2 * i - 2], args[2 * i - 1]
    local seniority = args[2 * count + i - 2] or ''
    local is_open = term ~= '0' and (seniority == '' or not try('GET', reservations .. lock))
    local token = is_open and grant_spare(lock, nonce, term)
    local value, reply = not token and try('GET', lock), ''
    if token then
        reply = 'granted ' .. token
    elseif value and value.err then
        -- The request has failed.
    elseif term == '0' then
        if not value or string.sub(value, 1, 33) ~= nonce .. ':' then
            reply = 'gone'
        elseif try('DEL', lock) == 1 then
            wake(lock)
            reply = 'released'
        end
    elseif is_open and not value then
        return_spare()
        local _, _, drawn = pcall(grant, lock, counter, nonce, term, counts)
        if drawn then
            take_spare(drawn, count - i)
            reply = 'granted ' .. drawn
        end
    else
        if not value then return_spare() end
        local run = seniority == '' and acquire or acquire_in_turn
        local ended, result = pcall(run, {lock, counter}, {nonce, term, counts}, value, seniority)
        if ended and type(result) == 'string' then reply = result end
    end
    replies[i - 1] = reply
end
return_spare()
return table.concat(replies, ',')
