"""Tests for a registry with TLS and its cluster's users. `ana` writes to the topic `vitals`, and `ben` reads
it."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from ottla.cli.main import run
from ottla.client.schemas import RegistryError, SchemaRegistry
from ottla.client.schemas.schema import ResolvedSchema
from ottla.protocol.authorization import Operation
from tests.support.http_calls import Answer, call, trusting
from tests.support.logins import WithLogins, broker_with_logins
from tests.support.oracle.ports import free_ports
from tests.system.registry.registry_process import RegistryProcess

INT = {"schema": '"int"'}


class Secured(NamedTuple):
    url: str
    cluster: WithLogins

    def call(self, user: str | None, method: str, path: str, body: Any = None) -> Answer:
        tls = trusting(self.cluster.certificates.authority)
        return call(self.url + path, method, body, user=user and f"{user}:secret", tls=tls)


@pytest.fixture(scope="module")
def secured(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Secured]:
    directory, url = tmp_path_factory.mktemp("secured"), f"https://127.0.0.1:{free_ports(1)[0]}"
    with broker_with_logins(directory) as cluster:
        cluster.allow("ana", Operation.WRITE, "vitals")
        cluster.allow("ben", Operation.READ, "vitals")
        keys = [f"kafkastore.{name.replace('_', '.')}={text}" for name, text in cluster.settings().items()]
        keys += [f"listeners={url}", f"ssl.keystore.location={cluster.certificates.server}"]
        with RegistryProcess(directory, cluster.sasl, *keys):
            running = Secured(url, cluster)
            for subject, text in (
                ("vitals-value", '"int"'),
                ("bills-value", '"long"'),
                ("ward.Bed", '"string"'),
            ):
                assert (
                    running.call("app", "POST", f"/subjects/{subject}/versions", {"schema": text}).status
                    == 200
                )
            yield running


def test_a_subject_inherits_permissions_from_its_topic(secured: Secured) -> None:
    reference = {"schema": '"int"', "references": [{"name": "x", "subject": "bills-value", "version": 1}]}
    expected: list[tuple[str | None, str, str, Any, int]] = [
        (None, "GET", "/schemas/ids/1", None, 401),
        ("ana", "POST", "/subjects/vitals-value/versions", INT, 200),
        ("ben", "POST", "/subjects/vitals-value/versions", INT, 403),
        ("ben", "POST", "/subjects/vitals-value", INT, 200),
        ("ben", "GET", "/schemas/ids/1", None, 200),
        ("ben", "GET", "/schemas/ids/2", None, 403),
        ("eva", "GET", "/subjects/vitals-value/versions/1", None, 403),
        ("eva", "GET", "/subjects/ward.Bed/versions/1", None, 200),
        ("ana", "POST", "/subjects/ward.Bed/versions", INT, 403),
        ("ana", "POST", "/subjects/vitals-key/versions", reference, 403),
        ("ana", "DELETE", "/subjects/vitals-value", None, 403),
        ("ana", "PUT", "/config/vitals-value", {"compatibility": "NONE"}, 403),
        ("ana", "PUT", "/mode", {"mode": "READONLY"}, 403),
    ]
    assert [(*each[:4], secured.call(*each[:4]).status) for each in expected] == expected


def test_lists_include_only_what_the_user_may_read(secured: Secured) -> None:
    assert secured.call("ben", "GET", "/subjects").body == ["vitals-value", "ward.Bed"]
    assert [each["subject"] for each in secured.call("eva", "GET", "/schemas").body] == ["ward.Bed"]


def test_our_client_checks_the_certificate_and_logs_in(secured: Secured) -> None:
    trust = str(secured.cluster.certificates.authority)
    registry = SchemaRegistry(secured.url, username="ben", password="secret", ssl_truststore_location=trust)
    assert registry.find_blocking(1) == ResolvedSchema("AVRO", '"int"')
    with pytest.raises(RegistryError, match="certificate"):
        SchemaRegistry(secured.url, username="ben", password="secret").find_blocking(1)


def test_denying_access_to_a_schema_id_does_not_reveal_the_topic(secured: Secured) -> None:
    assert "vitals" not in str(secured.call("eva", "GET", "/schemas/ids/1").body)


@pytest.mark.parametrize(
    ("schemas", "refusal"),
    [
        ("{ward.Room: {file: int.avsc}}", "WRITE on the topic ward.Room"),
        ("{vitals-value: {file: int.avsc, compatibility: NONE}}", "ALTER_CONFIGS on the topic vitals"),
        ("{ward.Bed: {file: string.avsc}}", "DELETE on the topic vitals"),
    ],
)
def test_apply_detects_a_missing_permission_before_making_changes(
    secured: Secured, tmp_path: Path, capsys: pytest.CaptureFixture[str], schemas: str, refusal: str
) -> None:
    assert _apply_as_ana(secured, tmp_path, schemas, "--prune") == 1
    error = capsys.readouterr().err
    assert f"needs the Kafka permission {refusal}" in error
    assert "Nothing was changed" in error


def test_apply_does_not_need_permission_for_changes_it_does_not_make(
    secured: Secured, tmp_path: Path
) -> None:
    assert _apply_as_ana(secured, tmp_path, "{vitals-Pulse: {file: int.avsc}}") == 0
    assert secured.call("app", "DELETE", "/subjects/vitals-Pulse").body == [1]


def _apply_as_ana(secured: Secured, directory: Path, schemas: str, *options: str) -> int:
    for name in ("int", "string"):
        (directory / f"{name}.avsc").write_text(f'"{name}"')
    (directory / "cluster.yaml").write_text(f"schemas: {schemas}")
    login = secured.cluster.command_line("ana", directory)
    with Path(login[-1].removeprefix("--command-config=")).open("a") as file:
        file.write("\nbasic.auth.credentials.source=SASL_INHERIT\n")
        file.write(f"schema.registry.ssl.truststore.location={secured.cluster.certificates.authority}\n")
    return run(["apply", str(directory), *login, "--registry", secured.url, "--yes", *options])
