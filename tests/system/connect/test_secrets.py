"""Secrets that a connector quotes reach neither the log nor a response."""

from pathlib import Path

from ottla.testing import Kafka
from tests.system.connect.worker_process import WorkerProcess


def test_secrets_and_the_values_of_variables_are_hidden(tmp_path: Path, kafka: Kafka) -> None:
    (tmp_path / "values").write_text("word=walrus\n")
    variable = f"${{file:{tmp_path}/values:word}}"
    keys = {
        "offset.storage.file.filename": str(tmp_path / "offsets"),
        "config.providers": "file",
        "config.providers.file.class": "org.apache.kafka.common.config.provider.FileConfigProvider",
    }
    with WorkerProcess(tmp_path, kafka.bootstrap, keys) as worker:
        worker.start().put("a", "talkative.Talkative", url=f"db://ana:{variable}@lab", pin="tiger")
        trace = worker.expect(lambda: worker.trace("a"))
        assert f"No login at db://ana:{variable}@lab with [hidden]." in trace
        shown = worker.log + worker.request("PUT", "/connectors/b/config", {"connector.class": variable})[1]
        assert "(driver)" in shown
        assert "walrus" not in shown
        assert "tiger" not in shown
