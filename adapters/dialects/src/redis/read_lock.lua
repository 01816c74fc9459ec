local value = redis.pcall('GET', KEYS[1])
