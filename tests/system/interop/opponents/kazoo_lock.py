"""kazoo's `Lock` and `ReadLock`."""

from kazoo.client import KazooClient
from party import LOCK, MAY_WAIT, PLACE, READS, SECONDS, play

client = KazooClient(hosts=f"127.0.0.1:{PLACE}", timeout=int(SECONDS))
client.start(timeout=60)
lock = (client.ReadLock if READS else client.Lock)(LOCK, "kazoo")
play(lambda: lock.acquire(blocking=MAY_WAIT), lock.release)
client.stop()
