-- For each lock KEYS[i] after the counter KEYS[1], acquire it for the nonce ARGV[2i-1] and ARGV[2i] ms, or release it if
-- that is 0. ARGV[1] is the channel of releases, and ARGV[2] the source of tokens. After those pairs comes each request's
-- seniority, which is empty unless it is a waiter's acquire.
-- Returns the replies, joined by commas. That of a request that failed is empty.
local replies, keys, args = {}, {false, KEYS[1]}, {false, false, ARGV[2] == 'clock'}
for i = 2, #KEYS do
    local run, second = acquire, ARGV[2 * i]
    local seniority = ARGV[2 * #KEYS + i - 1] or ''
    if seniority ~= '' then run = acquire_in_turn end
    if second == '0' then run, second = release, ARGV[1] end
    keys[1], args[1], args[2] = KEYS[i], ARGV[2 * i - 1], second
    local ended, reply = pcall(run, keys, args, seniority)
    replies[i - 1] = ended and type(reply) == 'string' and reply or ''
end
return table.concat(replies, ',')
