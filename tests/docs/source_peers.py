"""The external systems that the source connectors in the documentation read from."""

import json
import socket
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer
from threading import Thread


class Subscription(Thread):
    """A library that calls back in its own thread, once for each line from a server."""

    def __init__(self, port: int, callback: Callable[[str], object]) -> None:
        super().__init__(daemon=True)
        self._socket = socket.create_connection(("127.0.0.1", port))
        self._callback = callback
        self.is_connected = True

    def run(self) -> None:
        for line in self._socket.makefile("rb"):
            self._callback(line.decode().strip())
        self.is_connected = False

    def __enter__(self) -> "Subscription":
        self.start()
        return self

    def __exit__(self, *error: object) -> None:
        self._socket.close()


@contextmanager
def paged(items: list[str]) -> Iterator[str]:
    """Serve pages of five items at the yielded URL. The first request gets no response."""

    class Handler(BaseHTTPRequestHandler):
        is_first = True

        def do_GET(self) -> None:
            if Handler.is_first:
                Handler.is_first = False
                return
            start = int(self.path.partition("=")[2] or 0)
            page = items[start : start + 5]
            self.send_response_only(200)
            self.end_headers()
            self.wfile.write(json.dumps({"items": page, "next": str(start + len(page))}).encode())

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        Thread(target=server.serve_forever, args=(0.02,)).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}/"
        finally:
            server.shutdown()
