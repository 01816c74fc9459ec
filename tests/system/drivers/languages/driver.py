"""The program for tenure-driver-check on the Python package, with the names in turn."""

import sys
import time

import tenure

port, ttl = map(int, sys.argv[1:3])
store = tenure.connect(f"redis://127.0.0.1:{port}")
for name in sys.argv[4:]:
    with store.lock(name, ttl=ttl / 1000) as lease:
        for _ in range(ttl // 5):
            if lease.should_stop:
                print("stop", name, lease.token, flush=True)
                break
            print("step", name, lease.token, flush=True)
            time.sleep(0.01)
