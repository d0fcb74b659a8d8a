"""Tests for `ottla apply` with a registry and a worker that can't report the user's permissions."""

import json
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from threading import Thread

import pytest

from ottla.cli.main import run
from ottla.testing import broker

pytestmark = pytest.mark.integration
RESPONSES = {
    "/": {"commit": "0123456789abcdef"},
    "/connectors?expand=info": {"old": {"info": {"config": {"name": "old"}}}},
    "/subjects": ["old-value"],
    "/subjects/old-value/versions/latest": {"id": 1, "version": 1, "schema": '"int"'},
}


@pytest.fixture(params=[403, 404])
def url(request: pytest.FixtureRequest) -> Iterator[str]:
    """Both services in one. Other paths get the parameter as their status, and other methods get 501."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response(200 if self.path in RESPONSES else request.param)
            self.end_headers()
            self.wfile.write(json.dumps(RESPONSES.get(self.path, {"error_code": request.param})).encode())

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        Thread(target=server.serve_forever).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


def test_unknown_permissions_do_not_block_changes(
    url: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "cluster.yaml").write_text("schemas:\nconnectors:")
    options = ["--registry", url, "--connect", url, "--prune", "--dry-run", "--json"]
    with broker() as kafka:
        assert run(["apply", str(tmp_path), kafka.bootstrap, *options]) == 0
    changes = json.loads(capsys.readouterr().out)["changes"]
    assert [change["resource"] for change in changes] == ["connector old", "schema old-value"]
