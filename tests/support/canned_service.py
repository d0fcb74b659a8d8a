"""An HTTP server that stands in for a Connect worker or a schema registry."""

import json
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread


@contextmanager
def canned_service(responses: Mapping[str, object | Callable[[], object]]) -> Iterator[str]:
    """Serve each path's JSON, or the result of its function, and yield the URL. Other paths fail with 500."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            response = responses.get(self.path, {"error_code": 50001, "message": "The store is down."})
            body = json.dumps(response() if callable(response) else response).encode()
            with suppress(ConnectionError):  # the client may have timed out
                self.send_response(HTTPStatus.OK if self.path in responses else 500)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

        def log_message(self, *_: object) -> None:
            """Keep the test output clean."""

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        Thread(target=server.serve_forever, args=(0.05,)).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
