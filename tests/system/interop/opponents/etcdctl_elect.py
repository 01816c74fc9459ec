"""`etcdctl elect`, which leads until it is interrupted."""

import os
import signal
import subprocess
import sys

from party import BUSY, LOCK, MAY_WAIT, PLACE, play

CLUSTER = {**os.environ, "ETCDCTL_API": "3", "ETCDCTL_ENDPOINTS": f"127.0.0.1:{PLACE}"}

# It cannot but wait, so who is not to wait only looks.
candidates = ["etcdctl", "get", "--prefix", "--keys-only", f"{LOCK}/"]
if not MAY_WAIT and subprocess.check_output(candidates, env=CLUSTER).split():
    sys.exit(BUSY)

# It must not outlive this program, however that ends.
elect = ["setpriv", "--pdeathsig", "KILL", "etcdctl", "elect", LOCK, "them"]
leader = subprocess.Popen(elect, env=CLUSTER, stdout=subprocess.PIPE)


def resign():
    leader.send_signal(signal.SIGINT)
    leader.wait()


# It says its key when it is elected.
play(lambda: leader.stdout.readline() != b"", resign)
