"""Tests that the OAuth example in docs/clients/python.md fetches a token and authenticates with it."""

import json
from base64 import b64encode
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from threading import Thread

import pytest

from tests.docs.page import blocks
from tests.support.paths import ROOT
from tests.support.secured import secured_node

[EXAMPLE] = [block.text for block in blocks(ROOT / "docs/clients/python.md") if "oauthbearer" in block.text]


@contextmanager
def token_endpoint(token: str, requests: list[tuple[str, bytes]]) -> Iterator[str]:
    """Serve `token` at the yielded URL, and record each request's Authorization header and body."""

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            body = self.rfile.read(int(self.headers["Content-Length"]))
            requests.append((self.headers["Authorization"], body))
            self.send_response(200)
            self.end_headers()
            self.wfile.write(json.dumps({"access_token": token}).encode())

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        thread = Thread(target=server.serve_forever)
        thread.start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
            thread.join()


@pytest.mark.needs("openssl")
def test_the_example_writes_a_record_after_one_token_request(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("CLIENT_SECRET", "secret")
    requests: list[tuple[str, bytes]] = []
    with secured_node(tmp_path, "ottla") as node, token_endpoint(node.new_token(), requests) as url:
        program = (
            EXAMPLE.replace("kafka.hospital.example:9093", node.sasl)
            .replace("authority.pem", str(node.certificates.authority))
            .replace("https://login.hospital.example", url)
        )
        exec(program, {})
    credentials = b64encode(b"laboratory:secret").decode()
    assert requests == [(f"Basic {credentials}", b"grant_type=client_credentials&scope=kafka")]
