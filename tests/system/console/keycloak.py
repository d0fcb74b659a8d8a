"""Keycloak with HTTPS and an in-memory database. Tests need the mark `needs("peer-keycloak")`."""

import os
import signal
import subprocess
import tarfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, NamedTuple

from tests.support.certificates import Certificates, create_certificates
from tests.support.http_calls import call, trusting
from tests.support.oracle.ports import free_ports
from tests.support.paths import ROOT
from tests.support.waiting import wait_for_output

PASSWORD = "secret"


class Keycloak(NamedTuple):
    """A running server. Its administrator is `root`, and all users have the same password."""

    url: str
    certificates: Certificates

    def admin(self, method: str, path: str, body: object = None) -> Any:
        """Call the admin API below `/admin/realms`. Returns the response, or the id of a new resource."""
        tls = trusting(self.certificates.authority)
        login = call(
            f"{self.url}/realms/master/protocol/openid-connect/token",
            "POST",
            f"grant_type=password&client_id=admin-cli&username=root&password={PASSWORD}".encode(),
            headers={"Content-Type": "application/x-www-form-urlencoded"},
            tls=tls,
        )

        headers = {
            "Authorization": f"Bearer {login.body['access_token']}",
            "Content-Type": "application/json",
        }
        answer = call(f"{self.url}/admin/realms{path}", method, body, headers=headers, tls=tls)
        assert answer.status < 300, answer
        return answer.headers["Location"].rpartition("/")[2] if answer.status == 201 else answer.body

    def add_user(self, realm: str, name: str, groups: list[str]) -> str:
        """Create a user who can log in, and return their id."""
        user = {
            "username": name,
            "firstName": name,
            "lastName": "Test",
            "email": f"{name}@hospital.example",
            "emailVerified": True,
            "enabled": True,
            "groups": groups,
            "credentials": [{"type": "password", "value": PASSWORD}],
        }
        return str(self.admin("POST", f"/{realm}/users", user))


@contextmanager
def running_keycloak(directory: Path) -> Iterator[Keycloak]:
    with tarfile.open(next((ROOT / "build/peers/keycloak").glob("*.tar.gz"))) as archive:
        archive.extractall(directory, filter="data")

    certificates = create_certificates(directory)
    (port,) = free_ports(1)
    url = f"https://127.0.0.1:{port}"
    script = str(next(directory.glob("keycloak-*/bin/kc.sh")))
    options = [
        "--db=dev-mem",
        "--cache=local",
        "--http-host=127.0.0.1",
        f"--https-port={port}",
        f"--hostname={url}",
        f"--https-certificate-file={certificates.server.with_suffix('.crt')}",
        f"--https-certificate-key-file={certificates.server.with_suffix('.key')}",
    ]
    environment = os.environ | {
        "JAVA_OPTS_APPEND": "-XX:TieredStopAtLevel=1",
        "KC_BOOTSTRAP_ADMIN_USERNAME": "root",
        "KC_BOOTSTRAP_ADMIN_PASSWORD": PASSWORD,
    }

    log = directory / "keycloak.log"
    command = [script, "start", *options]
    with (
        log.open("w") as output,
        subprocess.Popen(command, env=environment, stdout=output, stderr=output, process_group=0) as process,
    ):
        try:
            wait_for_output(process, log, "Listening on", timeout_s=900)
            yield Keycloak(url, certificates)
        finally:
            os.killpg(process.pid, signal.SIGKILL)  # the script runs Java as a child process
