"""Tests that the recipe on the files page fetches files from a real SFTP server."""

import json
import os
import socket
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, PublicFormat

from ottla.connect.config.worker_config import PLAIN_CONVERTERS
from tests.docs.page import blocks
from tests.support.oracle.ports import free_ports
from tests.support.paths import ROOT
from tests.support.waiting import wait_until
from tests.system.connectors.deployment import deployed

pytestmark = pytest.mark.needs("rclone")
_BLOCKS = [block.text for block in blocks(ROOT / "docs/connectors/files.md")]
CONFIG, CREATE, FETCH, SOURCE = _BLOCKS[-4:]


def write_key(path: Path) -> str:
    """Write a new private key, and return its public key."""
    key = Ed25519PrivateKey.generate()
    path.write_bytes(key.private_bytes(Encoding.PEM, PrivateFormat.OpenSSH, NoEncryption()))
    return key.public_key().public_bytes(Encoding.OpenSSH, PublicFormat.OpenSSH).decode()


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@pytest.fixture
def outbox(tmp_path: Path) -> Iterator[Path]:
    """Start the lab's server, set up the recipe in `tmp_path`, and return the directory that is served."""
    (port,) = free_ports(1)
    (tmp_path / "server/outbox").mkdir(parents=True)
    (tmp_path / "authorized_keys").write_text(write_key(tmp_path / "lab_key"))
    (tmp_path / "known_hosts").write_text(f"[127.0.0.1]:{port} {write_key(tmp_path / 'host_key')}\n")
    config = CONFIG.replace("port = 22", f"port = {port}").replace("sftp.lab.example", "127.0.0.1")
    (tmp_path / "rclone.conf").write_text(config)
    subprocess.run(["sh", "-c", CREATE], cwd=tmp_path, check=True)

    command = ["rclone", "--config=rclone.conf", "serve", "sftp", "server", f"--addr=127.0.0.1:{port}"]
    command += ["--key=host_key", "--authorized-keys=authorized_keys", "--dir-cache-time=0"]
    with subprocess.Popen(command, cwd=tmp_path) as server:
        try:
            wait_until(lambda: is_listening(port), timeout_s=60)
            yield tmp_path / "server/outbox"
        finally:
            server.kill()


def upload(path: Path, text: str, *, modified_s: int) -> None:
    path.write_text(text)
    os.utime(path, (modified_s, modified_s))


def fetch(directory: Path) -> None:
    subprocess.run(["sh", "-c", FETCH], cwd=directory, check=True, timeout=120)


def test_each_complete_file_is_fetched_delivered_and_moved(outbox: Path, tmp_path: Path) -> None:
    upload(outbox / "monday.csv", "test\nsodium\nurea", modified_s=60)
    upload(outbox / "friday.csv", "test\nglucose\n", modified_s=120)
    upload(outbox / "uploading.csv", "test\npota", modified_s=2**31 - 1)
    (tmp_path / "files/downloads/monday.csv").write_text("test\nsod")  # left by an interrupted download
    fetch(tmp_path)
    assert [path.name for path in outbox.iterdir()] == ["uploading.csv"]

    # These files reuse a name, because the source isn't running yet.
    for modified_s, test in ((180, "lactate"), (240, "albumin")):
        upload(outbox / "friday.csv", f"test\nglucose\n{test}\n", modified_s=modified_s)
        fetch(tmp_path)

    config = dict(line.split("=", 1) for line in SOURCE.split())
    finished = tmp_path / config["finished.path"]
    with deployed(tmp_path, **PLAIN_CONVERTERS) as deployment:
        worker = deployment.worker
        worker.put(config.pop("name"), config.pop("connector.class"), **config)
        worker.expect(lambda: len(list(finished.iterdir())), equals=4)
        records = deployment.kafka.read(config["topic"], 7, timeout_ms=60_000)

    tests = [json.loads(record.value or b"")["test"] for record in records]
    assert tests == ["sodium", "urea", "glucose", "glucose", "lactate", "glucose", "albumin"]
