"""Tests for the script that fills the Docker deployment's volumes. Directories stand in for the volumes."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from ottla.net.tls.contexts import server_context
from ottla.net.tls.self_test import check_nodes_can_connect
from ottla.net.tls.settings import TlsError, TlsSettings
from tests.support.paths import ROOT

NODES = ("controller-1", "broker-1")
LOGINS = (*NODES, "admin", "backup")
VOLUMES = ("authority", *LOGINS, "console", "registry", "connect", "prometheus")


def create_secrets(directory: Path, action: str) -> int:
    script = (ROOT / "deploy/production/create-secrets").read_text()
    script = script.replace("cd /secrets\n", "").replace("/tmp/", "")
    hosts = {f"{name}_HOST": name.lower() for name in ("PUBLIC", "CONSOLE", "REGISTRY", "CONNECT")}
    return subprocess.run(
        ["bash", "-c", f'ottla() {{ "$PYTHON" -m ottla "$@"; }}\n{script}', "create-secrets", action],
        cwd=directory,
        env={**os.environ, **hosts, "PYTHON": sys.executable, "PYTHONPATH": str(ROOT / "src")},
        check=False,
    ).returncode


def logs_in(client: Path, node: Path) -> bool:
    """Return whether the node accepts the client's certificate. Both arguments are volumes."""

    def settings(volume: Path) -> TlsSettings:
        trusted = volume / "ca.crt"
        return TlsSettings(str(volume), truststore_location=str(trusted), client_auth="required")

    try:
        check_nodes_can_connect(server_context(settings(node)), settings(client))
    except TlsError:
        return False
    return True


@pytest.mark.slow
def test_a_new_ca_revokes_old_certificates_and_never_locks_out_current_ones(tmp_path: Path) -> None:
    new = tmp_path / "new"
    for name in VOLUMES:
        (new / name).mkdir(parents=True)
    assert create_secrets(new, "next-authority") == 0
    old = shutil.copytree(new, tmp_path / "old")
    obstacle = new / "broker-1/tls-combined.pem.new"
    obstacle.mkdir()
    (obstacle / "broker-1.pem").mkdir()
    for is_interrupted in (True, False):
        assert bool(create_secrets(new, "authority")) == is_interrupted
        assert all(logs_in(new / client, new / node) for client in LOGINS for node in NODES)
        shutil.rmtree(obstacle, ignore_errors=True)
    for client in LOGINS:
        shutil.copy(old / client / "tls-combined.pem", new / client)
        assert not any(logs_in(new / client, new / node) for node in NODES if node != client)
        shutil.copy(new / f"authority/{client}.pem", new / client / "tls-combined.pem")


@pytest.mark.slow
def test_rerunning_the_command_completes_an_interrupted_ca_rotation(tmp_path: Path) -> None:
    for name in VOLUMES:
        (tmp_path / name).mkdir()
    assert create_secrets(tmp_path, "next-authority") == 0
    new = (tmp_path / "authority/next/authority.pem").read_text()
    obstacle = tmp_path / "authority/backup.pem"
    obstacle.unlink()
    obstacle.mkdir()
    assert create_secrets(tmp_path, "authority") != 0
    obstacle.rmdir()
    assert create_secrets(tmp_path, "authority") == 0
    assert (tmp_path / "connect/ca.crt").read_text() == new
    assert create_secrets(tmp_path, "authority") != 0  # there is no next authority
