"""A Kerberos realm on this machine."""

import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.support.oracle.ports import free_ports
from tests.support.waiting import wait_for_output

REALM = "HOSPITAL.TEST"


class KerberosRealm:
    """The files of a realm. `environment` makes programs use it."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self.configuration = directory / "krb5.conf"
        self.environment = {
            "KRB5_CONFIG": str(self.configuration),
            "KRB5_KDC_PROFILE": str(directory / "kdc.conf"),
            "KRB5RCACHENAME": f"dfl:{directory}",
            "KRB5CCNAME": str(directory / "tickets"),
        }
        [port] = free_ports(1)
        self.configuration.write_text(
            f"[libdefaults]\ndefault_realm = {REALM}\nrdns = false\ndns_canonicalize_hostname = false\n"
            f"udp_preference_limit = 1\n[realms]\n{REALM} = {{\n  kdc = 127.0.0.1:{port}\n}}\n"
        )
        (directory / "kdc.conf").write_text(
            f"[kdcdefaults]\nkdc_listen = 127.0.0.1:{port}\nkdc_tcp_listen = 127.0.0.1:{port}\n"
            f"[realms]\n{REALM} = {{\n  database_name = {directory}/principals\n"
            f"  key_stash_file = {directory}/stash\n}}\n"
        )

    def run(self, *command: str) -> None:
        environment = {**os.environ, **self.environment}
        subprocess.run(command, env=environment, check=True, capture_output=True)

    def keytab(self, principal: str) -> Path:
        """Create a principal, and return the file with its key."""
        file = self._directory / f"{principal.replace('/', '-')}.keytab"
        for query in (f"addprinc -randkey {principal}", f"ktadd -k {file} {principal}"):
            self.run("kadmin.local", "-r", REALM, "-q", query)
        return file


@contextmanager
def kerberos_realm(directory: Path) -> Iterator[KerberosRealm]:
    """Create a realm, and run its key distribution center."""
    realm, output = KerberosRealm(directory), directory / "kdc.out"
    realm.run("kdb5_util", "create", "-s", "-r", REALM, "-P", "master")
    with output.open("wb") as file:
        environment = {**os.environ, **realm.environment}
        process = subprocess.Popen(["krb5kdc", "-n", "-r", REALM], env=environment, stdout=file, stderr=file)
    try:
        wait_for_output(process, output, "starting")
        yield realm
    finally:
        process.kill()
        process.wait()
