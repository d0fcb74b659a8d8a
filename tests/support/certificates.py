"""Test certificates for a CA, a server and a client."""

import subprocess
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple


class Certificates(NamedTuple):
    """PEM files. Those of server and client contain the private key too."""

    authority: Path
    server: Path
    client: Path


def create_certificates(directory: Path, server_addresses: Iterable[str] = ("127.0.0.1",)) -> Certificates:
    names = ",".join(f"IP:{address}" for address in server_addresses)
    authority, key = directory / "authority.pem", directory / "authority.key"
    usage = ("-addext", "keyUsage=critical,keyCertSign,cRLSign")  # Python demands it from 3.13 on
    _openssl("req", "-x509", "-subj", "/CN=Test authority", *usage, *_new_key(key), "-out", str(authority))
    signed_by = ("-CA", str(authority), "-CAkey", str(key), "-addext", "basicConstraints=critical,CA:FALSE")
    return Certificates(
        authority,
        _create(directory / "server.pem", *signed_by, "-addext", f"subjectAltName={names}"),
        _create(directory / "client.pem", *signed_by),
    )


def _create(path: Path, *options: str) -> Path:
    key, certificate = path.with_suffix(".key"), path.with_suffix(".crt")
    subject = f"/CN={path.stem}"
    _openssl("req", "-x509", "-subj", subject, *_new_key(key), *options, "-out", str(certificate))
    path.write_text(key.read_text() + certificate.read_text())
    return path


def _new_key(path: Path) -> tuple[str, ...]:
    return "-newkey", "rsa:2048", "-nodes", "-keyout", str(path)


def _openssl(*arguments: str) -> None:
    subprocess.run(["openssl", *arguments], check=True, capture_output=True)
