"""What every opponent does: take the lock, say so, and give it back when standard input ends."""

import sys

# Somebody else has the lock.
BUSY = 75

PLACE, LOCK, SECONDS, PATIENCE, MODE = sys.argv[1:]
READS = MODE == "read"
MAY_WAIT = PATIENCE == "wait"


def play(take, give_back):
    """`take` returns whether it has the lock; it waits for it if `MAY_WAIT`."""
    if not take():
        sys.exit(BUSY)
    print("held", flush=True)
    sys.stdin.read()
    give_back()
