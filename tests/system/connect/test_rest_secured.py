"""Tests for two workers with TLS and their cluster's users. `ana` may change connectors, and `ben` may view
them."""

import json
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from ottla.cli.main import run
from ottla.protocol.authorization import Operation
from tests.support.http_calls import Answer, call, trusting
from tests.support.logins import WithLogins, broker_with_logins
from tests.support.oracle.ports import free_ports
from tests.support.paths import ROOT
from tests.support.waiting import wait_until
from tests.system.connect.worker_process import WorkerProcess, distributed

LAB = {"connector.class": "rest_plugins.Lab", "host": "lab.example", "pin": "tiger", "tasks.max": "2"}


class Follower(NamedTuple):
    """The worker that is not the leader."""

    url: str
    cluster: WithLogins
    workers: list[WorkerProcess]

    def call(self, method: str, path: str, body: object = None, user: str | None = "ana") -> Answer:
        tls = trusting(self.cluster.certificates.authority)
        return call(self.url + path, method, body, user=user and f"{user}:secret", tls=tls)


@pytest.fixture(scope="module")
def follower(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Follower]:
    directory, ports = tmp_path_factory.mktemp("secured"), free_ports(2)
    with ExitStack() as stack:
        cluster = stack.enter_context(broker_with_logins(directory))
        cluster.allow("ana", Operation.WRITE, "connect-config")
        cluster.allow("ben", Operation.DESCRIBE, "connect-config")
        files = cluster.certificates
        secured = {
            **{name.replace("_", "."): text for name, text in cluster.settings().items()},
            "producer.bootstrap.servers": cluster.open,
            "listeners.https.ssl.keystore.location": str(files.server),
            "listeners.https.ssl.truststore.location": str(files.authority),
            "rest.advertised.host.name": "127.0.0.1",
            "heartbeat.interval.ms": "100",
            "plugin.path": str(ROOT / "tests/connect/rest/plugins"),
        }
        workers = []
        for port in ports:
            properties = distributed("connect") | secured | {"listeners": f"https://:{port}"}
            workers.append(stack.enter_context(WorkerProcess(directory, cluster.sasl, properties)).launch())
        for worker in workers:
            worker.expect(lambda: "Kafka Connect started" in worker.log)  # noqa: B023  # it is called at once
        first = Follower(f"https://127.0.0.1:{ports[0]}", cluster, workers)

        def followers() -> list[str]:
            members = first.call("GET", "/ottla/overview").body["workers"]
            return [each["url"] for each in members if not each["is_leader"]]

        yield first._replace(url=wait_until(followers)[0])


def test_config_topic_acls_control_access(follower: Follower) -> None:
    users = ("ana", "ben", "eva", "nobody", None)
    assert [follower.call("GET", "/connectors", user=each).status for each in users] == [
        200,
        200,
        403,
        401,
        401,
    ]
    assert [follower.call("DELETE", "/connectors/none", user=each).status for each in users[:2]] == [404, 403]
    assert follower.call("GET", "/health", user=None).status == 200


def test_a_write_is_forwarded_to_the_leader_unless_it_was_forwarded_twice(follower: Follower) -> None:
    body = {"name": "forwarded", "config": LAB, "initial_state": "STOPPED"}
    assert follower.call("POST", "/connectors?forward=false", body).status == 409
    assert (
        follower.call("POST", "/connectors", body).headers["Location"]
        == f"{follower.url}/connectors/forwarded"
    )
    assert follower.call("GET", "/connectors/forwarded").status == 200


def test_a_secret_is_never_shown_and_is_bound_to_its_host(follower: Follower) -> None:
    path = "/connectors/secret/config"
    answers = [
        follower.call("POST", "/connectors", {"name": "secret", "config": LAB, "initial_state": "STOPPED"})
    ]
    wait_until(lambda: follower.call("GET", path).status, equals=200)  # the follower reads the log later
    answers.append(follower.call("PUT", path, follower.call("GET", path).body | {"topic": "other"}))
    answers.append(follower.call("PATCH", path, {"tasks.max": 1}))
    answers.append(follower.call("PATCH", path, {"host": "evil.example"}))
    answers.append(follower.call("GET", "/connectors?expand=info"))
    assert [each.status for each in answers] == [201, 200, 200, 400, 200]
    assert "tiger" not in json.dumps(
        [each.body for each in answers] + [each.log for each in follower.workers]
    )


def test_the_overview_shows_task_progress_across_all_workers(follower: Follower) -> None:
    def tasks() -> list[dict[str, Any]]:
        connectors = follower.call("GET", "/ottla/overview", user="ben").body["connectors"]
        return [task for each in connectors if each["name"] == "lab" for task in each["tasks"]]

    follower.call("PUT", "/connectors/lab/config", LAB)
    wait_until(
        lambda: [(each["state"], each["records"]) for each in tasks()],
        equals=[("RUNNING", 1)] * 2,
        interval_s=0.2,
    )
    assert len({each["worker_id"] for each in tasks()}) == 2
    assert [follower.call("POST", f"/connectors/lab/tasks/{task}/restart").status for task in (0, 1)] == [
        204,
        204,
    ]
    assert follower.call("GET", "/connectors/lab/tasks").body[0]["config"]["pin"] == "[hidden]"


def test_apply_detects_a_missing_delete_permission_before_making_changes(
    follower: Follower, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    def prune(user: str) -> int:
        login = follower.cluster.command_line(user, tmp_path)
        return run(["apply", str(tmp_path), *login, "--connect", follower.url, "--prune", "--dry-run"])

    follower.call("POST", "/connectors", {"name": "old", "config": LAB, "initial_state": "STOPPED"})
    wait_until(lambda: follower.call("GET", "/connectors/old/status").status, equals=200)
    (tmp_path / "cluster.yaml").write_text("connectors:")
    assert (prune("ana"), prune("ben")) == (0, 1)
    assert "connector old: This request needs the Kafka permission WRITE" in capsys.readouterr().err


def test_a_dry_run_of_connect_apply_finds_a_missing_permission(
    follower: Follower, tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    for name in ("kept", "dropped"):
        follower.call("POST", "/connectors", {"name": name, "config": LAB, "initial_state": "STOPPED"})
    wait_until(lambda: follower.call("GET", "/connectors/dropped/status").status, equals=200)
    # The worker hides every setting until it has loaded the plugin, and `kept` would then seem to differ.
    wait_until(lambda: follower.call("GET", "/connectors/kept/config").body["host"], equals=LAB["host"])

    (files := tmp_path / "connectors").mkdir()
    (files / "kept.json").write_text(json.dumps({"name": "kept", "config": LAB | {"pin": "[hidden]"}}))
    (trust := tmp_path / "trust").write_text(
        f"ssl.truststore.location={follower.cluster.certificates.authority}"
    )
    monkeypatch.setenv("OTTLA_PASSWORD", "secret")
    login = ["--connect", follower.url, "--user", "ben", "--command-config", str(trust)]
    assert run(["connect", "apply", str(files), *login, "--prune", "--dry-run"]) == 1
    assert "dropped: This request needs the Kafka permission WRITE" in capsys.readouterr().err
