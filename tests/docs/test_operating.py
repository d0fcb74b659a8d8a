"""Tests that the documented procedures don't lose records, and that the systemd units start their
programs."""

import re
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing, suppress
from functools import partial
from http.client import HTTPConnection
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from ottla.config.properties_file import parse_properties
from tests.cli.kafka.our_tools import output_of
from tests.docs import systemctl
from tests.docs.page import Block
from tests.docs.page_runner import PageRunner
from tests.docs.sections import Sections
from tests.docs.test_pages import checkout
from tests.support.nodes.traffic import Traffic
from tests.support.oracle.ports import free_ports
from tests.support.paths import ROOT
from tests.support.waiting import wait_until
from tests.system.backup.commands import committed

CONTROLLERS = ["controller-1", "controller-2", "controller-3"]
BROKERS = ["broker-1", "broker-2", "broker-3"]
NODES = CONTROLLERS + BROKERS
RUNBOOK = ROOT / "docs/operations/disaster-recovery.md"


class Machine:
    """One folder that takes the place of `/` on all six machines, after the installation."""

    def __init__(self, directory: Path) -> None:
        self.root = directory / "root"
        self.addresses = {node: f"127.0.0.1:{port}" for node, port in zip(NODES, free_ports(6), strict=True)}
        self.brokers = ",".join(self.addresses[node] for node in BROKERS)
        for folder in ("etc/ottla", "opt/ottla", "var/lib/ottla", "var/backups"):
            (self.root / folder).mkdir(parents=True)
        for name, target in {"old": ROOT, "new": ROOT, "current": Path("old")}.items():
            (self.root / "opt/ottla" / name).symlink_to(target)
        self.runner = PageRunner(checkout(directory), self._adapt, timeout_s=240)
        self.page = Sections(ROOT / "docs/operations/systemd.md", self.runner)
        for node_id, node in enumerate(NODES, 1):
            text = self.page.blocks["Configure"][node in BROKERS].text
            text = re.sub(r"(?<=/)(broker|controller)-1", node, re.sub(r"id=\d", f"id={node_id}", text))
            (self.root / f"etc/ottla/{node}.properties").write_text(self._adapt(text))

    def _adapt(self, text: str) -> str:
        text = re.sub(r"(\w+-\d):909\d", lambda found: self.addresses[found[1]], text)
        text = text.replace("systemctl", f"{sys.executable} -m tests.docs.systemctl {self.root}")
        text = re.sub(r"storage format .* --standalone", r"\g<0> --release-version 4.3", text)
        return systemctl.below(self.root, text.replace("chown -R ottla:", "ls -d"))

    def run(self, commands: str) -> str:
        self.runner.run_block(Block(0, "sh", f"set -e\n{commands}", ""))
        return self.runner.output()

    def wait_until_whole(self) -> None:
        self.page.run("Wait until the cluster is healthy")

    def destroy(self, node: str, disk: str = "") -> None:
        systemctl.stop(self.root, f"ottla@{node}", signal.SIGKILL)
        shutil.rmtree(self.root / "var/lib/ottla" / node / disk)

    def tool(self, name: str, *arguments: str) -> str:
        done = output_of([name, "--bootstrap-server", self.brokers, *arguments], [], {})
        assert done.code == 0, done.err
        return done.out

    def quorum(self) -> dict[int, str]:
        """Return the role of each controller that has a vote."""
        rows = map(
            str.split, self.tool("kafka-metadata-quorum", "describe", "--replication").splitlines()[1:]
        )
        return {int(row[0]): row[-1] for row in rows if row[-1] != "Observer"}


@pytest.fixture
def machine(tmp_path: Path) -> Iterator[Machine]:
    machine = Machine(tmp_path)
    yield machine
    for file in machine.root.glob("*.pid"):
        systemctl.stop(machine.root, file.stem, signal.SIGKILL)
    machine.runner.close()


@pytest.mark.needs("systemd-analyze")
def test_systemd_accepts_the_units(tmp_path: Path) -> None:
    for unit in (ROOT / "deploy/systemd").iterdir():
        (tmp_path / unit.name).write_text(unit.read_text().replace("/opt/ottla/current", str(ROOT)))
    units = [str(path).replace("@.", "@broker-1.") for path in tmp_path.iterdir()]
    done = subprocess.run(["systemd-analyze", "verify", *units], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    assert "ottla" not in done.stderr  # an unknown key is only a warning


def test_documented_audit_logs_are_in_the_directory_that_the_unit_creates() -> None:
    (state,) = re.findall(r"StateDirectory=(.*)", (ROOT / "deploy/systemd/ottla@.service").read_text())
    pages = "".join(page.read_text() for page in ROOT.glob("docs/**/operations/*.md"))
    directories = re.findall(r"^ottla.audit.log.file=(.*)/", pages, re.MULTILINE)
    assert set(directories) == {f"/var/lib/{state}"}


def test_all_production_setups_use_the_same_small_segments() -> None:
    settings = parse_properties((ROOT / "deploy/docker/secure-cluster/node.properties").read_bytes())
    sizes = {name: int(value) for name, value in settings.items() if name.endswith("segment.bytes")}
    assert sorted(sizes.values()) == [16 * 1024**2] * 3 + [128 * 1024**2]

    for name, size in sizes.items():
        variable = "KAFKA_" + name.upper().replace(".", "_")
        assert f"{variable}: {size}\n" in (ROOT / "compose.yaml").read_text()
        assert f"\n{name}={size}\n" in (ROOT / "docs/operations/systemd.md").read_text()


def test_containerized_nodes_write_the_audit_log_to_stdout() -> None:
    settings = parse_properties((ROOT / "deploy/docker/secure-cluster/node.properties").read_bytes())
    assert settings["ottla.audit.log.file"] == "/dev/stdout"


@pytest.mark.slow
def test_a_rolling_upgrade_can_turn_on_the_audit_log(machine: Machine) -> None:
    documented = {file: file.read_text() for file in machine.root.glob("etc/ottla/*.properties")}
    for file, text in documented.items():
        file.write_text(re.sub(r"ottla.audit.log.file=.*", "", text))
    start(machine)
    for file, text in documented.items():
        file.write_text(text)
    for node_id, node in enumerate(NODES, 1):
        machine.page.run("Rolling upgrade", 0, node=node, id=node_id, version="new")
    machine.tool("kafka-topics", "--create", "--topic", "patients")
    logs = [machine.root / f"var/lib/ottla/{node}-audit.log" for node in NODES]
    assert "patients" in "".join(log.read_text() for log in logs)


@pytest.mark.slow
def test_no_record_is_lost_in_any_procedure(machine: Machine) -> None:
    start(machine)
    machine.tool("kafka-topics", "--create", "--topic", "numbers", "--partitions", "4")
    partition: Any = SimpleNamespace(bootstrap=machine.brokers, topic="numbers", index=0)
    with Traffic(partition) as traffic:
        wait_until(lambda: traffic.acknowledged)
        restart_and_upgrade(machine)
        replace_brokers(machine)
        replace_the_active_controller(machine)
    traffic.check()
    back_up_and_restore(machine)
    traffic.check()
    start_the_other_units(machine)
    assert not machine.page.not_run


@pytest.mark.slow
def test_the_cluster_survives_losing_any_node_after_the_failover_runbook(machine: Machine) -> None:
    start(machine)
    machine.tool("kafka-topics", "--create", "--topic", "numbers", "--partitions", "1")
    machine.run("echo 0 | ottla produce numbers $brokers --no-schema")
    machine.page.run("Back up")
    systemctl.stop(machine.root, "ottla-backup")
    for node in NODES:
        machine.destroy(node)
    fail_over(machine)
    wait_until(lambda: machine.quorum().keys() == {1, 2, 3}, "three voters", timeout_s=60, interval_s=3)
    for number, node in enumerate(NODES, 1):
        machine.wait_until_whole()
        systemctl.stop(machine.root, f"ottla@{node}", signal.SIGKILL)
        change = f"--add-config=retention.bytes={number * 10**9}"  # it needs the quorum
        alter = f"ottla configs --bootstrap-server $brokers --alter --topic=numbers {change}"
        machine.run(f"{alter} || {alter}")  # a request that the dying controller got is not forwarded again
        machine.run(f"echo {number} | ottla produce numbers $brokers --no-schema")
        machine.run(f"systemctl start ottla@{node}")
        machine.run(f"until ottla health /etc/ottla/{node}.properties; do sleep 2; done")
    assert committed(machine.brokers, "numbers") == [b"%d" % number for number in range(len(NODES) + 1)]


def fail_over(machine: Machine) -> None:
    """Start the standbys, and run the commands that the runbook has for systemd."""
    page = RUNBOOK.read_text()
    (listing,), promotion = (
        re.findall(r"`(?:sudo -u ottla )?((?:ottla|systemctl) .*?)`", row)
        for row in re.findall(r"\| systemd \|.*", page)
    )
    ((first, others),) = re.findall(r"QUORUM is `(\S+)` on one controller, `(\S+)` on the others", page)
    (hand_over,) = re.findall(r"(ottla backup hand-over) \S+ \S+ --key-file", page)
    machine.run('echo "ARGUMENTS=$backup --brokers 4,5,6" > /etc/ottla/standby.env')
    for node in NODES:
        machine.run(f"systemctl start ottla-standby@{node}")
    held = []
    for node in NODES:
        output = machine.run(f"until {listing.replace('NODE', node)}; do sleep 2; done")
        held.append(set(re.findall(r"\d{4}-\S+Z", output)))
    commands = "\n".join(promotion).replace("TIME", max(set.intersection(*held)))
    for node, quorum in zip(NODES, [first, others, others, "", "", ""], strict=True):
        machine.run(commands.replace("NODE", node).replace("QUORUM", quorum))
    machine.run("until ottla status $brokers; do sleep 2; done")
    machine.run(f"{hand_over} $backup $brokers --yes")


def start(machine: Machine) -> None:
    machine.page.run("Start", node="controller-1")
    for node in NODES[1:]:
        machine.page.run("Add a broker" if node in BROKERS else "Add a controller", node=node)
    machine.wait_until_whole()


def restart_and_upgrade(machine: Machine) -> None:
    for heading in ("Rolling restart", "Rolling upgrade"):
        for node_id, node in enumerate(NODES, 1):
            machine.page.run(heading, 0, node=node, id=node_id, version="new")
        machine.wait_until_whole()
        machine.page.run(heading, 1)
    wait_until(lambda: "FinalizedVersionLevel: 4.4" in machine.tool("kafka-features", "describe"))


def replace_brokers(machine: Machine) -> None:
    """Each broker loses its replica of the records, so only copies of them remain."""
    for node in BROKERS:
        (replica,) = (machine.root / "var/lib/ottla" / node).glob("*/numbers-0")
        machine.destroy(node, disk="" if node == "broker-1" else replica.parent.name)
        machine.page.run("Replace a broker or its disk", node=node)
        machine.page.run("Add a broker", node=node)
        machine.wait_until_whole()


def replace_the_active_controller(machine: Machine) -> None:
    (active,) = (node_id for node_id, role in machine.quorum().items() if role == "Leader")
    machine.destroy(f"controller-{active}")
    machine.page.run("Replace a controller or its disk", id=active)
    machine.page.run("Add a controller", node=f"controller-{active}")
    machine.wait_until_whole()
    assert machine.quorum().keys() == {1, 2, 3}


def back_up_and_restore(machine: Machine) -> None:
    machine.page.run("Back up")
    systemctl.stop(machine.root, "ottla-backup")
    for node in NODES:
        machine.destroy(node)
    restore = partial(machine.page.run, "Restore from a backup")
    restore(0)
    restore(1, node=CONTROLLERS[0], quorum="--standalone")
    for node in CONTROLLERS[1:]:
        restore(1, node=node, quorum="--no-initial-controllers")
    for node in BROKERS:
        restore(1, node=node, quorum="")
    machine.wait_until_whole()


def start_the_other_units(machine: Machine) -> None:
    topics = "".join(f"{each}.storage.topic=connect-{each}\n" for each in ("config", "offset", "status"))
    files = {"registry": "kafkastore.", "console": "kafka.", "connect": f"group.id=connect\n{topics}"}
    for (name, beginning), port in zip(files.items(), free_ports(3), strict=True):
        text = f"{beginning}bootstrap.servers={machine.brokers}\nlisteners=http://localhost:{port}\n"
        (machine.root / f"etc/ottla/{name}.properties").write_text(text)
        machine.runner.run_block(Block(0, "sh", f"systemctl start ottla-{name}", ""))
        log = machine.root / f"ottla-{name}.log"
        wait_until(partial(answers, port), timeout_s=120, interval_s=0.5, details=log.read_text)
        systemctl.stop(machine.root, f"ottla-{name}")


def answers(port: int) -> bool:
    with suppress(OSError), closing(HTTPConnection("localhost", port)) as connection:
        connection.request("GET", "/")
        return connection.getresponse().status == 200
    return False
