"""A client of kazoo, told what to do by lines on its standard input: `take`, `try`, `free`.

Arguments: the server, the lock's path, and other names that it heeds as places.
"""

import logging
import sys

from kazoo.client import KazooClient

logging.disable(logging.CRITICAL)
server, path, *patterns = sys.argv[1:]
client = KazooClient(hosts=server, timeout=10)
client.start(timeout=60)
lock = client.Lock(path, "kazoo", extra_lock_patterns=patterns)
print("ready", flush=True)
for line in sys.stdin:
    order = line.strip()
    if order == "take":
        print("taken" if lock.acquire(timeout=60) else "timeout", flush=True)
    elif order == "try":
        print("taken" if lock.acquire(blocking=False) else "busy", flush=True)
    elif order == "free":
        lock.release()
        print("freed", flush=True)
client.stop()
