"""Tests that connectors can't read the worker's credential files, wherever they are."""

from pathlib import Path

import pytest

from ottla.cli.connect_worker.process import standalone
from ottla.connect.config.worker_config import WorkerConfig


def worker_in(directory: Path, settings: str) -> WorkerConfig:
    """Return a worker whose connectors may use the directory of its own file."""
    (directory / "worker.properties").write_text(
        f"allowed.paths={directory}\nconfig.providers=dir\n"
        "config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider\n"
        f"config.providers.dir.param.allowed.paths={directory}\n{settings}"
    )
    for name in ("own", "other"):
        (directory / name).write_text("swordfish")
    return standalone(str(directory / "worker.properties"), [])[0]


def reaches(worker: WorkerConfig, file: Path) -> bool:
    variable = {"value": f"${{dir:{file.parent}:{file.name}}}"}
    return worker.allows(file) or worker.resolve(variable) != variable


def test_a_connector_cannot_read_the_worker_settings(tmp_path: Path) -> None:
    worker = worker_in(tmp_path, "sasl.password=swordfish")
    assert not reaches(worker, tmp_path / "worker.properties")


@pytest.mark.parametrize(
    "setting",
    [
        'producer.sasl.jaas.config=Krb5LoginModule required keyTab="{}";',
        'sasl.jaas.config=Krb5LoginModule required ticketCache="{}";',
        "sasl.kerberos.keytab={}",
        "sasl.oauthbearer.assertion.private.key.file={}",
        "sasl.oauthbearer.token.endpoint.url=file://{}",
    ],
)
def test_a_connector_cannot_read_a_worker_credential_file(tmp_path: Path, setting: str) -> None:
    worker = worker_in(tmp_path, setting.format(tmp_path / "own"))
    assert (reaches(worker, tmp_path / "own"), reaches(worker, tmp_path / "other")) == (False, True)


def test_a_connector_cannot_read_the_jaas_file_or_the_files_it_references(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "jaas").write_text(
        f'KafkaConnect {{ PropertyFileLoginModule required file="{tmp_path}/own"; }};'
    )
    monkeypatch.setenv("KAFKA_OPTS", f"-Djava.security.auth.login.config={tmp_path}/jaas")
    worker = worker_in(tmp_path, "")
    assert [name for name in ("jaas", "own", "other") if reaches(worker, tmp_path / name)] == ["other"]


def test_a_connector_can_share_the_worker_truststore(tmp_path: Path) -> None:
    assert reaches(worker_in(tmp_path, f"ssl.truststore.location={tmp_path}/own"), tmp_path / "own")


def test_a_connector_cannot_read_a_key_linked_from_the_keystore_directory(tmp_path: Path) -> None:
    (tmp_path / "tls").mkdir()
    (tmp_path / "tls/tls.key").symlink_to(tmp_path / "own")
    worker = worker_in(tmp_path, f"ssl.keystore.location={tmp_path}/tls")
    assert (reaches(worker, tmp_path / "tls/tls.key"), reaches(worker, tmp_path / "other")) == (False, True)
