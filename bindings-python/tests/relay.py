"""A relay in front of a database, which ends connections at a chosen moment."""

import contextlib
import select
import socket
import threading


class Relay:
    """Forwards bytes to `port`. Each condition ends the first connection for which it is true.

    Only connections that have used the fence count, because a pool opens others in the background.
    """

    def __init__(self, port):
        self._target = port
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port = self._listener.getsockname()[1]
        self._cut = None
        self._sockets = []
        self._threads = []
        self._acceptor = threading.Thread(target=self._accept)
        self._acceptor.start()

    def cut_request(self, condition):
        """Drop a request if `condition(data)`."""
        self._cut = ("request", condition)

    def cut_reply(self, condition):
        """Drop a reply if `condition(data)`."""
        self._cut = ("reply", condition)

    def cut_after_reply(self, condition):
        """Deliver a reply, and end its connection if `condition(data)`."""
        self._cut = ("delivered", condition)

    @property
    def has_cut(self):
        return self._cut is None

    def close(self):
        self._listener.shutdown(socket.SHUT_RDWR)
        self._acceptor.join()
        self._listener.close()

        for each in self._sockets:
            with contextlib.suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)
        for thread in self._threads:
            thread.join()

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                client, _ = self._listener.accept()
                self._sockets.append(client)
                self._threads.append(threading.Thread(target=self._forward, args=(client,)))
                self._threads[-1].start()

    def _forward(self, client):
        server = socket.create_connection(("127.0.0.1", self._target))
        with client, server, contextlib.suppress(OSError):
            for each in client, server:
                each.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

            is_fenced = False
            while True:
                (source, *_), _, _ = select.select([client, server], [], [])
                data = source.recv(65536)
                is_fenced |= b"tenure_v1_fence" in data
                moment = "request" if source is client else "reply"
                if not data or (is_fenced and self._is_due(moment, data)):
                    return

                is_last = is_fenced and source is server and self._is_due("delivered", data)
                (server if source is client else client).sendall(data)
                if is_last:
                    return

    def _is_due(self, moment, data):
        cut = self._cut
        if cut is None or cut[0] != moment or not cut[1](data):
            return False
        self._cut = None
        return True
