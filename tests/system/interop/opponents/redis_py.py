"""redis-py's `Lock`."""

import redis
from party import LOCK, MAY_WAIT, PLACE, SECONDS, play

lock = redis.Redis(port=int(PLACE)).lock(LOCK, timeout=int(SECONDS))
play(lambda: lock.acquire(blocking=MAY_WAIT), lock.release)
