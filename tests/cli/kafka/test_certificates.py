"""`ottla certificates` creates certificates that OpenSSL accepts."""

import subprocess
import sys
from pathlib import Path

import pytest

from ottla.cli.main import run
from ottla.config.properties_file import parse_properties


def certificates(*arguments: str) -> "subprocess.CompletedProcess[str]":
    command = [sys.executable, "-m", "ottla", "certificates", *arguments]
    return subprocess.run(command, capture_output=True, text=True, env={"PYTHONPATH": "src"}, check=False)


@pytest.mark.needs("openssl")
def test_all_certificates_in_a_directory_share_one_ca(tmp_path: Path) -> None:
    assert certificates(str(tmp_path), "broker-1", "broker-1", "10.0.0.1").returncode == 0
    assert (
        certificates(str(tmp_path), "alice").stdout
        == f"Created {tmp_path}/alice.pem and {tmp_path}/alice.properties\n"
    )
    verify = ["openssl", "verify", "-x509_strict", "-CAfile", str(tmp_path / "authority.pem")]
    for options in (["-verify_hostname", "broker-1"], ["-verify_ip", "10.0.0.1"]):
        subprocess.run([*verify, *options, str(tmp_path / "broker-1.pem")], check=True)
    subprocess.run([*verify, str(tmp_path / "alice.pem")], check=True)


@pytest.mark.parametrize(
    "arguments",
    [
        (),
        ("directory",),
        ("directory", "a/b"),
        ("directory", "authority"),
    ],
)
def test_invalid_arguments_are_rejected_with_a_hint(arguments: tuple[str, ...]) -> None:
    completed = certificates(*arguments)
    assert completed.returncode == 2
    assert "certificates --help" in completed.stderr


@pytest.mark.parametrize(
    ("arguments", "reason"),
    [
        (("",), "The name '' must be 1 to 64 characters long."),
        (("x" * 65,), "must be 1 to 64 characters long."),
        (("node", "höst"), "'höst' is not a host name or an IP address."),
        (("node", "localhost:9092"), "'localhost:9092' is not a host name or an IP address."),
    ],
)
def test_invalid_certificate_names_are_rejected(
    arguments: tuple[str, ...], reason: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run(["certificates", str(tmp_path), *arguments]) == 2
    assert reason in capsys.readouterr().err


def test_a_corrupt_ca_is_reported(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    run(["certificates", str(tmp_path), "alice"])
    (tmp_path / "authority.pem").write_text("damaged")
    assert run(["certificates", str(tmp_path), "ben"]) == 2
    assert "The authority's key or certificate is damaged" in capsys.readouterr().err


@pytest.mark.parametrize("name", ["Año 2028", r"C:\temp"])
def test_the_keystore_path_in_the_properties_works_from_any_directory(name: str, tmp_path: Path) -> None:
    assert run(["certificates", str(tmp_path / name), "ana"]) == 0
    properties = parse_properties((tmp_path / name / "ana.properties").read_bytes())
    assert Path(properties["ssl.keystore.location"]).exists()
