"""A schema registry in memory, with the part of Confluent's REST interface that clients need."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread
from typing import Any
from urllib.request import urlopen


class _Handler(BaseHTTPRequestHandler):
    schemas: list[dict[str, Any]]
    subjects: dict[str, dict[str, Any]]
    """The latest schema of each subject, which is served for every version."""

    def do_GET(self) -> None:
        path = self.path.partition("?")[0].strip("/").split("/")
        id_ = int(path[2]) if path[:2] == ["schemas", "ids"] else 0
        if path == ["subjects"]:
            self._respond(200, sorted(self.subjects))
        elif path[0] == "subjects" and path[1] in self.subjects:
            self._respond(200, self.subjects[path[1]])
        elif 1 <= id_ <= len(self.schemas):
            self._respond(200, self.schemas[id_ - 1])
        else:
            self._respond(404, {"error_code": 40403, "message": "Schema not found"})

    def do_POST(self) -> None:
        schema = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if schema not in self.schemas:
            self.schemas.append(schema)
        id_ = self.schemas.index(schema) + 1
        subject = self.path.split("/")[2]
        self.subjects[subject] = {"id": id_, "version": 1, "subject": subject, **schema}
        self._respond(200, self.subjects[subject])

    def log_message(self, *of: Any) -> None:
        """Print nothing."""

    def _respond(self, status: int, body: object) -> None:
        data = json.dumps(body).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)


def subjects(url: str) -> list[str]:
    """Return the subjects of a registry in alphabetical order."""
    with urlopen(f"{url}/subjects") as response:
        return list(json.load(response))


@contextmanager
def schema_registry() -> Iterator[str]:
    """Run a registry and yield its URL."""
    handler = type("Handler", (_Handler,), {"schemas": [], "subjects": {}})
    with ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        thread = Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
            thread.join()
