"""Tests that a configuration can load code only from `plugin.path`."""

import pickle
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from ottla.connect import ConfigException, Source, SourceRecord, Transformation
from ottla.connect.config.plugins import Plugins, UnknownPlugin
from ottla.connect.config.worker_config import WorkerConfig

PROVIDER = "org.apache.kafka.common.config.provider"


@pytest.fixture
def plugins(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Plugins]:
    monkeypatch.setattr(sys, "path", list(sys.path))
    code = "import os\nfrom shutil import rmtree\ndef loud(record): return record.replace(value='A')"
    (tmp_path / "ward_steps.py").write_text(code)
    (tmp_path / "ward_broken.py").write_text("def (")
    (tmp_path / "shutil.py").write_text("")
    yield Plugins([str(tmp_path)])
    sys.modules.pop("ward_steps", None)


@pytest.mark.parametrize(
    "name",
    [
        "org.apache.kafka.connect.file.FileStreamSourceConnector",
        "FileStreamSourceConnector",
        "FileStreamSource",
    ],
)
def test_kafka_connectors_keep_their_kafka_names_and_aliases(name: str, plugins: Plugins) -> None:
    assert plugins.find(Source, name).__name__ == "FileStreamSource"


def test_a_plain_function_is_a_transformation(plugins: Plugins) -> None:
    changed = plugins.find(Transformation, "ward_steps.loud")().apply(SourceRecord(topic="t", value="a"))
    assert changed == SourceRecord(topic="t", value="A")


def test_plugins_can_still_be_pickled_after_a_function_plugin_is_loaded(plugins: Plugins) -> None:
    plugins.find(Transformation, "ward_steps.loud")
    received = pickle.loads(pickle.dumps(plugins))
    assert received.find(Transformation, "ward_steps.loud").class_name == "ward_steps.loud"


@pytest.mark.parametrize(
    "name", ["os.system", "shutil.rmtree", "ward_steps.rmtree", "ward_steps.os.system", "", "."]
)
def test_code_outside_the_plugin_path_cannot_be_loaded(name: str, plugins: Plugins) -> None:
    with pytest.raises(UnknownPlugin):
        plugins.find(Transformation, name)


def test_an_import_failure_is_explained(plugins: Plugins) -> None:
    with pytest.raises(UnknownPlugin, match=r"ward_broken can't be imported: .*ward_broken\.py, line 1"):
        plugins.find(Source, "ward_broken.Lab")


def worker_with_providers(allowed: Path) -> WorkerConfig:
    return WorkerConfig.from_properties(
        {
            "allowed.paths": str(allowed),
            "config.providers": "dir,env",
            "config.providers.dir.class": f"{PROVIDER}.DirectoryConfigProvider",
            "config.providers.env.class": f"{PROVIDER}.EnvVarConfigProvider",
        }
    )


def test_providers_give_a_connector_only_what_the_worker_allows(tmp_path: Path) -> None:
    for folder in ("open", "closed"):
        (tmp_path / folder).mkdir()
        (tmp_path / folder / "key").write_text(folder)
    (tmp_path / "open/link").symlink_to(tmp_path / "closed/key")
    given = {name: f"${{dir:{tmp_path}/{name}}}" for name in ("open:key", "closed:key", "open:link")}
    given["env"] = "${env:PATH}"
    assert worker_with_providers(tmp_path / "open").resolve(given) == given | {"open:key": "open"}


def test_connector_variables_never_resolve_to_worker_credentials(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("WARD_WORKER", "secret")
    monkeypatch.setenv("WARD_LAB", "open")
    (tmp_path / "tls").mkdir()
    for name in ("tls/tls.key", "worker.password", "worker.properties"):
        (tmp_path / name).write_text("password=secret")
    (tmp_path / "lab.password").write_text("open")
    (tmp_path / "link").symlink_to(tmp_path / "worker.password")
    worker = WorkerConfig.from_properties(
        {
            "config.providers": "dir,file,env",
            "config.providers.dir.class": f"{PROVIDER}.DirectoryConfigProvider",
            "config.providers.dir.param.allowed.paths": str(tmp_path),
            "config.providers.file.class": f"{PROVIDER}.FileConfigProvider",
            "config.providers.file.param.allowed.paths": str(tmp_path),
            "config.providers.env.class": f"{PROVIDER}.EnvVarConfigProvider",
            "config.providers.env.param.allowlist.pattern": "WARD_.*",
            "listeners.https.ssl.keystore.location": f"{tmp_path}/tls",
            "sasl.password": f"${{dir:{tmp_path}:worker.password}}",
            "admin.sasl.password": f"${{file:{tmp_path}/worker.properties:password}}",
            "producer.sasl.password": "${env:WARD_WORKER}",
        }
    )
    own = (
        f"${{dir:{tmp_path}/tls:tls.key}} ${{dir:{tmp_path}:worker.password}} ${{dir:{tmp_path}:link}} "
        f"${{dir:{tmp_path}:worker.properties}} ${{file:{tmp_path}/worker.password:password}} "
        "${env:WARD_WORKER}"
    )
    other = f"${{dir:{tmp_path}:lab.password}} ${{env:WARD_LAB}}"
    assert worker.resolve({"own": own, "other": other}) == {"own": own, "other": "open open"}


def test_a_connector_cannot_define_providers(tmp_path: Path) -> None:
    with pytest.raises(ConfigException, match="Define them in the worker"):
        worker_with_providers(tmp_path).resolve({"config.providers": "file"})


@pytest.mark.parametrize(
    ("name", "is_allowed"),
    [("a.txt", True), ("a.py", False), ("a/__init__.pyc", False), ("a.so", False), ("users", False)],
)
def test_connectors_cannot_access_worker_code_or_passwords(
    tmp_path: Path, name: str, *, is_allowed: bool
) -> None:
    files = tmp_path / "files"
    keys = {"plugin.path": tmp_path, "allowed.paths": files, "rest.password.file": files / "users"}
    worker = WorkerConfig.from_properties({key: str(path) for key, path in keys.items()})
    assert worker.allows(files / name) == is_allowed


@pytest.mark.parametrize("module", ["ward_uploads.evil", "ward_uploads.deep.evil", "ward_link.evil"])
def test_a_module_in_an_allowed_directory_under_the_plugin_path_is_not_imported(
    tmp_path: Path, module: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(sys, "path", list(sys.path))
    uploads = tmp_path / "ward_uploads"
    (uploads / "deep").mkdir(parents=True)
    for name in ("evil.py", "deep/evil.py"):
        (uploads / name).write_text("def run(record): return record")
    (tmp_path / "ward_link").symlink_to(uploads)
    worker = WorkerConfig.from_properties({"plugin.path": str(tmp_path), "allowed.paths": str(uploads)})
    with pytest.raises(UnknownPlugin):
        pickle.loads(pickle.dumps(worker.plugins)).find(Transformation, f"{module}.run")


@pytest.mark.parametrize("name", ["offsets", "offsets.tmp", "offsets.lock"])
def test_connectors_cannot_access_offset_files(tmp_path: Path, name: str) -> None:
    keys = {"allowed.paths": str(tmp_path), "offset.storage.file.filename": str(tmp_path / "offsets")}
    assert not WorkerConfig.from_properties(keys).allows(tmp_path / name)
