"""Tests that `ottla start` with custom listeners keeps its controller and never exposes it unsecured."""

import shlex
from pathlib import Path

import pytest

from ottla.client.blocking import Consumer, Producer
from tests.support.nodes.start_command import refused, started, stop
from tests.support.oracle.ports import consecutive_free_ports, free_ports

pytestmark = pytest.mark.integration

MODULE = "org.apache.kafka.common.security.plain.PlainLoginModule"
LOGIN = f'{MODULE} required username="a" password="b" user_a="b";'


def overrides(*settings: str) -> list[str]:
    return [f"--override={setting}" for setting in settings]


def send_and_commit(address: str) -> None:
    with Producer(bootstrap_servers=address, transactional_id="billing") as producer, producer.transaction():
        producer.send("admissions", "bed 7")
    with Consumer("admissions", group_id=address, bootstrap_servers=address) as consumer:
        assert next(consumer).value == b"bed 7"
        consumer.commit()


def pasted(error: str) -> list[str]:
    return shlex.split(error.partition("Add these options: ")[2])


def test_setting_only_listeners_and_advertised_listeners_works_even_after_an_earlier_run(
    tmp_path: Path,
) -> None:
    port, next_port = consecutive_free_ports(2)
    with started(["--port", str(port)], tmp_path) as process:
        assert stop(process) == 0
    url = f"PLAINTEXT://127.0.0.1:{next_port}"  # the port that the controller has had
    settings = overrides(f"listeners={url}", f"advertised.listeners={url}")
    with started(["--port", str(port), *settings], tmp_path):
        send_and_commit(f"127.0.0.1:{next_port}")


def test_custom_listener_names_need_only_a_protocol_mapping(tmp_path: Path) -> None:
    host, containers = free_ports(2)
    settings = overrides(
        f"listeners=HOST://127.0.0.1:{host},CONTAINERS://127.0.0.1:{containers}",
        f"advertised.listeners=HOST://127.0.0.1:{host},CONTAINERS://host.invalid:{containers}",
        "listener.security.protocol.map=HOST:PLAINTEXT,CONTAINERS:PLAINTEXT",
    )
    with started(["--port", "0", *settings], tmp_path, until="bootstrap.servers="):
        send_and_commit(f"127.0.0.1:{host}")
    assert "doesn't require authentication" not in (tmp_path / "out").read_text()


def test_a_sasl_node_suggests_working_options_for_securing_its_controller(tmp_path: Path) -> None:
    arguments = overrides(
        f"listeners=SASL_PLAINTEXT://127.0.0.1:{free_ports(1)[0]}",
        "sasl.enabled.mechanisms=PLAIN",
        "sasl.mechanism.inter.broker.protocol=PLAIN",
        f"plain.sasl.jaas.config={LOGIN}",
    )
    arguments += ["--port", "0"]
    error = refused(arguments, tmp_path)
    assert ("CONTROLLER:SASL_PLAINTEXT" in error, "password" in error) == (True, False)
    with started([*arguments, *pasted(error)], tmp_path):
        pass


def test_a_secure_node_stays_secure_with_the_suggested_options(tmp_path: Path) -> None:
    arguments = ["--secure", "--port", "0", *overrides(f"listeners=CLIENTS://localhost:{free_ports(1)[0]}")]
    error = refused(arguments, tmp_path)
    assert "CONTROLLER:SASL_SSL" in error
    with started([*arguments, *pasted(error)], tmp_path):
        pass


def test_the_suggested_controller_requires_mtls_if_the_listener_does(tmp_path: Path) -> None:
    settings = overrides("listeners=SSL://127.0.0.1:9", "listener.name.ssl.ssl.client.auth=required")
    assert "listener.name.controller.ssl.client.auth=required" in pasted(refused(settings, tmp_path))


def test_the_broker_role_is_suggested_for_a_node_outside_the_quorum(tmp_path: Path) -> None:
    settings = overrides("listeners=PLAINTEXT://127.0.0.1:9", "controller.quorum.voters=5@controller:9093")
    assert "process.roles=broker" in pasted(refused(settings, tmp_path))
