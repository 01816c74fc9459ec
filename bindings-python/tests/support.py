"""Servers and child processes for the tests."""

import contextlib
import os
import re
import signal
import socket
import subprocess
import sys
import textwrap
import time
from pathlib import Path

# Long enough for anything that must happen, even on an overloaded machine.
TIMEOUT = 60
PASSWORD = "correct-horse"
ENDS_WITH_PARENT = ["setpriv", "--pdeathsig", "KILL"] if sys.platform == "linux" else []


def provided(variable):
    assert variable in os.environ, f"{variable} is not set: run `cargo xtask test python`"
    return os.environ[variable]


def guide_example(page, heading, **names):
    """Run the Python blocks under a heading of the guide with `names`, and return their names."""
    text = (Path(__file__).parents[2] / f"docs/guide/{page}.md").read_text()
    (section,) = [
        part for part in re.split(r"\n\n#+ |^# ", text) if part.startswith(heading + "\n")
    ]
    for block in re.findall(r"^```python\n(.*?)^```", section, re.MULTILINE | re.DOTALL):
        exec(block, names)
    return names


def eventually(condition):
    """Wait until `condition()` is true, and return its value."""
    deadline = time.monotonic() + TIMEOUT
    while not (value := condition()):
        assert time.monotonic() < deadline, "the condition never became true"
        time.sleep(0.01)
    return value


def is_free(store, name):
    lease = store.lock(name).try_acquire()
    if lease:
        lease.release()
    return lease is not None


def free_port():
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        return listener.getsockname()[1]


class Redis:
    """A server with a password, on a plain port and on a TLS port."""

    def __init__(self, folder):
        self.certificate, key = folder / "certificate.pem", folder / "key.pem"
        request = (
            "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2"
            " -subj /CN=test -addext subjectAltName=IP:127.0.0.1"
            " -addext basicConstraints=critical,CA:FALSE"
        )
        files = ["-keyout", key, "-out", self.certificate]
        subprocess.run([*request.split(), *files], check=True, capture_output=True)
        # Another process can take a port before the server does.
        for _ in range(5):
            self.port, self.tls_port = free_port(), free_port()
            settings = {
                "bind": "127.0.0.1",
                "port": self.port,
                "tls-port": self.tls_port,
                "tls-cert-file": self.certificate,
                "tls-key-file": key,
                "tls-auth-clients": "no",
                "requirepass": PASSWORD,
                "save": "",
                "dir": folder,
            }
            words = [word for name, value in settings.items() for word in (f"--{name}", str(value))]
            self.process = subprocess.Popen(
                [*ENDS_WITH_PARENT, "redis-server", *words], stdout=subprocess.PIPE
            )
            if any(b"Ready to accept connections" in line for line in self.process.stdout):
                self.url = f"rediss://:{PASSWORD}@127.0.0.1:{self.tls_port}"
                self.url += f"?cacert={self.certificate}"
                return
            self.stop()
        raise RuntimeError("redis-server did not start")

    def stop(self):
        with self.process:
            self.process.kill()

    @contextlib.contextmanager
    def frozen(self):
        self.process.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self.process.send_signal(signal.SIGCONT)


@contextlib.contextmanager
def program(*command):
    """Start a program with pipes, and kill it and its children afterwards."""
    pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
    with subprocess.Popen(command, text=True, start_new_session=True, **pipes) as process:
        try:
            yield process
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)


def script(source, address, name, prelude=""):
    """Start Python code that has `store`, `name` and the usual modules."""
    setup = (
        f"{prelude}\n"
        "import asyncio, os, signal, sys, threading, time, tenure\n"
        "store, name = tenure.connect(sys.argv[1]), sys.argv[2]\n"
    )
    return program(sys.executable, "-u", "-c", setup + textwrap.dedent(source), address, name)


def output_of(source, address, name, prelude=""):
    """Run a `script` that must succeed, and return the words that it printed."""
    with script(source, address, name, prelude) as process:
        output, errors = process.communicate(timeout=TIMEOUT)
    assert process.returncode == 0, errors
    assert "Traceback" not in errors, errors
    return output.split()
