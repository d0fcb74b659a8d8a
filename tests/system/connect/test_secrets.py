"""Tests that secrets quoted by a connector never reach the log or a response."""

from pathlib import Path

from ottla.testing import Kafka
from tests.connect.tasks.running import with_files
from tests.system.connect.worker_process import WorkerProcess, lines_of

LOGIN = """
from ottla.connect import Secret, Source

class Login(Source):
    pin: Secret

    def open(self):
        with open("logins", "a") as file:
            print(self.pin.value, file=file)

    def poll(self):
        return []
"""


def test_secrets_and_variable_values_are_hidden(tmp_path: Path, kafka: Kafka) -> None:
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


def test_a_task_logs_its_error_message_only_while_that_logger_is_enabled_by_name(
    tmp_path: Path, kafka: Kafka
) -> None:
    def logs_the_message(connector: str, levels: dict[str, str]) -> bool:
        for logger, level in levels.items():
            worker.request("PUT", f"/admin/loggers/{logger}", {"level": level})
        start = len(worker.log)
        worker.put(connector, "ill.Ill", illness="raises", symptom=tmp_path)
        assert "of ana" not in worker.expect(lambda: worker.trace(connector))
        worker.request("DELETE", f"/connectors/{connector}")
        return "the pulse of ana" in worker.log[start:]

    keys = {"offset.storage.file.filename": str(tmp_path / "offsets")}
    with WorkerProcess(tmp_path, kafka.bootstrap, keys) as worker:
        worker.start()
        assert not logs_the_message("a", {"ottla.error_details": "OFF", "root": "DEBUG", "ottla": "DEBUG"})
        assert logs_the_message("b", {"ottla.error_details": "DEBUG"})


def test_restarting_a_connector_passes_new_variable_values_to_its_tasks(tmp_path: Path, kafka: Kafka) -> None:
    (tmp_path / "values").write_text("pin=old")
    (tmp_path / "ward_login.py").write_text(LOGIN)
    keys = {"offset.storage.file.filename": str(tmp_path / "offsets"), "plugin.path": str(tmp_path)}
    with WorkerProcess(tmp_path, kafka.bootstrap, keys | with_files(tmp_path)) as worker:
        worker.start().put("a", "ward_login.Login", pin=f"${{file:{tmp_path}/values:pin}}")
        worker.expect(lambda: lines_of(tmp_path / "logins"), equals=["old"])
        (tmp_path / "values").write_text("pin=new")
        worker.request("POST", "/connectors/a/restart")
        worker.expect(lambda: lines_of(tmp_path / "logins"), equals=["old", "new"])


def test_a_new_value_restarts_only_the_tasks_that_opt_in_to_reloading(tmp_path: Path, kafka: Kafka) -> None:
    (tmp_path / "values").write_text("none=a\nrestart=b")
    (tmp_path / "ward_login.py").write_text(LOGIN)
    keys = {
        "offset.storage.file.filename": str(tmp_path / "offsets"),
        "plugin.path": str(tmp_path),
        "config.reload.interval.ms": "200",
    }
    with WorkerProcess(tmp_path, kafka.bootstrap, keys | with_files(tmp_path)) as worker:
        worker.start()
        for action in ("none", "restart"):
            worker.put(
                action,
                "ward_login.Login",
                pin=f"${{file:{tmp_path}/values:{action}}}",
                config_action_reload=action,
            )
        worker.expect(lambda: sorted(lines_of(tmp_path / "logins")), equals=["a", "b"])
        (tmp_path / "values").write_text("none=c\nrestart=d")
        worker.expect(lambda: lines_of(tmp_path / "logins")[2:], equals=["d"])
        worker.request("POST", "/connectors/none/restart")
        worker.expect(lambda: lines_of(tmp_path / "logins")[2:], equals=["d", "c"])
