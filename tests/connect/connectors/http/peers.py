"""An HTTP server with scripted responses, and a webhook sender."""

import socket
import threading
from collections.abc import Callable, Iterator, Mapping
from contextlib import closing, contextmanager, suppress
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import NamedTuple, Self


class Call(NamedTuple):
    method: str
    path: str
    headers: Mapping[str, str]
    body: bytes


class Reply(NamedTuple):
    status: int = 200
    body: bytes = b""
    headers: Mapping[str, str] = {}


class WebServer:
    """It keeps its port and its calls when it is killed."""

    def __init__(self, answer: Callable[[Call], Reply] = lambda _: Reply()) -> None:
        self.answer, self.port, self.calls = answer, 0, list[Call]()

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self.port}"

    def start(self) -> None:
        outer, self.connections = self, list[socket.socket]()

        class Handler(BaseHTTPRequestHandler):
            protocol_version, wbufsize = "HTTP/1.1", -1

            def handle(self) -> None:
                outer.connections.append(self.connection)
                with suppress(OSError):
                    super().handle()

            def respond(self) -> None:
                size = int(self.headers.get("Content-Length", 0))
                call = Call(self.command, self.path, dict(self.headers), self.rfile.read(size))
                if len(call.body) < size:
                    return
                outer.calls.append(call)
                status, body, headers = outer.answer(call)
                self.send_response_only(status)
                for name, text in {**headers, "Content-Length": str(len(body))}.items():
                    self.send_header(name, text)
                self.end_headers()
                self.wfile.write(body)

            do_GET = do_POST = do_PUT = do_DELETE = respond  # noqa: N815

        self._server = ThreadingHTTPServer(("127.0.0.1", self.port), Handler)
        self.port = self._server.server_port
        threading.Thread(target=self._server.serve_forever, args=(0.005,)).start()

    def kill(self) -> None:
        self._server.shutdown()
        self._server.server_close()
        for connection in self.connections:
            with suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *error: object) -> None:
        self.kill()


@contextmanager
def posting(
    port: int, body: bytes, headers: Mapping[str, str] | None = None, path: str = "/", timeout_s: float = 5
) -> Iterator[Callable[[], int]]:
    """Send a request, and yield a function that waits for its status."""
    with closing(HTTPConnection("127.0.0.1", port, timeout=timeout_s)) as connection:
        connection.request("POST", path, body, dict(headers or {}))

        def status() -> int:
            with connection.getresponse() as response:
                return response.status

        yield status


def keys(**named: object) -> dict[str, object]:
    """Return a configuration. Underscores stand for dots."""
    return {key.replace("_", "."): value for key, value in named.items()}
