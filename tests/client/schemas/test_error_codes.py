"""Tests for the error codes that differ between releases of Confluent's registry."""

from http.server import BaseHTTPRequestHandler, HTTPServer
from threading import Thread

import pytest

from ottla.client.schemas import Avro, RegistryError, SchemaRegistry


@pytest.mark.parametrize(("sent", "reported"), [(409, 409), (40901, 409), (40902, 40902)])
def test_an_incompatible_schema_has_the_same_code_with_every_registry(sent: int, reported: int) -> None:
    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            self.rfile.read(int(self.headers["Content-Length"]))
            self.send_response(409)
            self.end_headers()
            self.wfile.write(b'{"error_code": %d}' % sent)

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        Thread(target=server.serve_forever, args=(0.01,)).start()
        try:
            registry = SchemaRegistry(f"http://127.0.0.1:{server.server_port}")
            with pytest.raises(RegistryError) as raised:
                Avro(registry, '"int"', int).register_blocking("beds-value")
        finally:
            server.shutdown()
    assert raised.value.error_code == reported
