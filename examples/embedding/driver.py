"""A complete WebAssembly host. Usage: python driver.py tenure.wasm PORT TTL_MS STEPS NAME..."""

import math
import os
import socket
import struct
import sys
import time
from typing import Any

import wasmtime

WAIT, CONNECT, SEND, CLOSE, WARNING, ERROR = range(1, 7)
ACQUIRED, STOPPING, LOST, RELEASED, DENIED, FINISHED = range(7, 13)
NEVER = -1  # All 64 bits are set.

store = wasmtime.Store()
module = wasmtime.Module.from_file(store.engine, sys.argv[1])
exports: Any = wasmtime.Instance(store, module, []).exports(store)
memory = exports["memory"]
# The module never allocates, so a page that the host adds is the host's.
LOCK = memory.grow(store, 1) * 65536
RESULTS = LOCK + exports["tenure_redis_lock_size"](store)
BUFFER = RESULTS + 24


def now() -> int:
    """Return microseconds. Unlike time.monotonic(), this counts during a suspend."""
    if sys.platform == "darwin":
        return time.clock_gettime_ns(time.CLOCK_MONOTONIC_RAW) // 1000
    return time.clock_gettime_ns(time.CLOCK_BOOTTIME) // 1000


def call(function: str, *arguments: int) -> None:
    if result := exports[f"tenure_redis_lock_{function}"](store, LOCK, *arguments):
        text = exports["tenure_result_text"](store, result)
        sys.exit(memory.read(store, text, text + 256).split(b"\0")[0].decode())


def put(data: bytes, at: int = BUFFER) -> tuple[int, int]:
    memory.write(store, data, at)
    return at, len(data)


def receive(sock: socket.socket, number: int, wait: float) -> None:
    """Wait in recv(), because select() cannot see the bytes that a TLS library has buffered."""
    sock.settimeout(wait)
    try:
        data = sock.recv(16384)
    except socket.timeout:
        return
    if not data:
        raise ConnectionResetError
    call("received", now(), number, *put(data))


def run(port: int, ttl: int, steps: int, name: str) -> bool:
    user, password, prefix, database = (0, 0), (0, 0), (0, 0), 0
    call("init", *put(name.encode()), ttl * 1000, NEVER, *user, *password, database, *prefix, 0)
    timeout, leave_by = min(ttl // 6, 5000) * 1000, math.inf
    call("set_attempt_timeout", timeout)
    call("set_wake_ups", 1)
    call("acquire", now(), put(os.urandom(16))[0], NEVER)
    sock, number, token, left, failed = None, 0, 0, 0, False
    while True:
        call("poll", now(), BUFFER, 512, RESULTS, RESULTS + 8, RESULTS + 16)
        action, value, until = struct.unpack("<I4xQQ", memory.read(store, RESULTS, BUFFER))
        if action in (WARNING, ERROR):
            print(memory.read(store, BUFFER, BUFFER + value).decode(), file=sys.stderr)
        elif action == ACQUIRED:
            token, left = value, ttl // 5
        elif action in (STOPPING, LOST):
            print("stop", name, token, flush=True)
            left, failed = 0, True
            call("release", now())
        elif action in (WAIT, CONNECT) and now() >= leave_by:
            # If Redis is down, the cleanup takes a TTL. Close the socket and discard the lock.
            action = FINISHED
        elif action == WAIT:
            # The work. Each step checks the lease with a fresh reading of the clock.
            for _ in range(min(steps, left)):
                if exports["tenure_redis_lock_should_stop"](store, LOCK, now()):
                    break
                print("step", name, token, flush=True)
                time.sleep(0.01)
                left, until = left - 1, 0
                if left == 0:
                    call("release", now())
        if action == DENIED or (token and left == 0):
            leave_by = min(leave_by, now() + timeout)
        wait = max(min(until, leave_by) - now(), 1) / 1e6
        try:
            if action == CONNECT:
                number = value
                sock = socket.create_connection(("127.0.0.1", port), wait)
                sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                call("connected", now(), number)
            elif action == SEND and sock:
                sock.settimeout(timeout / 1e6)
                sock.sendall(memory.read(store, BUFFER, BUFFER + value))
            elif action in (CLOSE, FINISHED) and sock:
                sock.close()
                sock = None
            elif action == WAIT and sock:
                receive(sock, number, min(wait, 1))
            elif action == WAIT:
                time.sleep(min(wait, 1))
        except OSError:
            call("closed", now(), number)
        if action == FINISHED:
            return token != 0 and not failed


port, ttl, steps = map(int, sys.argv[2:5])
sys.exit(0 if all(run(port, ttl, steps, name) for name in sys.argv[5:]) else 1)
