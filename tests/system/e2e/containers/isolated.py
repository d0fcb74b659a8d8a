"""Run `ottla container` with its own network, host name and data volume, so that it keeps its addresses."""

import os
import re
import subprocess
import sys
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

import yaml

from tests.support.paths import ROOT
from tests.support.waiting import wait_until

TOOLS = ("unshare", "nsenter", "ip")
NAMESPACES = ["unshare", "--map-root-user", "--net", "--mount", "--uts"]
_SET_UP = """
ip link set lo up
ip -6 address flush dev lo  # as in Docker, where localhost still resolves to ::1
hostname kafka
mount --bind hosts /etc/hosts
mount -t tmpfs none /var/lib
layer=/var/lib/$(printf %064d 1)  # named like an anonymous volume, so that it doesn't count as the user's
mkdir $layer && mount --bind $layer /var/lib
mkdir -p "${0%:ro}" && mount --bind volume "${0%:ro}"
case "$0" in *:ro) mount -o remount,bind,ro "${0%:ro}";; esac
if [ "${0%:ro}" != /var/lib/kafka/data ]; then
  anonymous=$(printf %064d 0)/_data
  mkdir -p $anonymous /var/lib/kafka/data && mount --bind $anonymous /var/lib/kafka/data
fi
exec "$@"
"""
_ROUND_TRIP = """
import sys
from ottla.client.blocking import Consumer, Producer

for number, address in enumerate(sys.argv[1:]):
    with Producer(bootstrap_servers=address) as producer:
        producer.send(f"admissions-{number}", "bed 7")
    with Consumer(f"admissions-{number}", group_id=f"ward-{number}", bootstrap_servers=address) as consumer:
        assert next(consumer).value == b"bed 7"
        consumer.commit()
"""
_BASIC_VARIABLES = {"PATH": os.environ["PATH"], "PYTHONPATH": str(ROOT / "src")}


class IsolatedContainer:
    """A container that has started its node, or has exited."""

    def __init__(self, process: "subprocess.Popen[bytes]", log: Path) -> None:
        self.process = process
        self._log = log

    @property
    def output(self) -> str:
        return self._log.read_text()

    def serve_a_producer_and_a_group(self, addresses: list[str]) -> None:
        completed = self.run_python("-c", _ROUND_TRIP, *addresses)
        assert completed.returncode == 0, completed.stderr

    def run_python(self, *arguments: str, stdin: str = "") -> "subprocess.CompletedProcess[str]":
        assert self.process.poll() is None, self.output
        inside = ["nsenter", f"--target={self.process.pid}", "--user", "--net", "--mount"]
        command = [*inside, "--preserve-credentials", sys.executable, *arguments]
        return subprocess.run(
            command, env=_BASIC_VARIABLES, input=stdin, capture_output=True, text=True, timeout=120
        )


@contextmanager
def isolated_container(
    directory: Path, variables: Mapping[str, str], *, volume_at: str = "/var/lib/kafka/data"
) -> Iterator[IsolatedContainer]:
    """Run a container that mounts `directory`/volume below /var/lib. It is known as kafka and broker."""
    (directory / "volume").mkdir(exist_ok=True)
    (directory / "hosts").write_text("127.0.0.1 localhost kafka broker\n::1 localhost\n")
    files = [f"--defaults={ROOT / 'deploy/docker/server.properties'}", "--mounted=none", "--config=config"]
    command = [*NAMESPACES, "sh", "-ec", _SET_UP, volume_at]
    command += [sys.executable, "-m", "ottla", "container", *files]
    with (log := directory / "log").open("wb") as output:
        process = subprocess.Popen(
            command, cwd=directory, env={**_BASIC_VARIABLES, **variables}, stdout=output, stderr=output
        )
    try:
        container = IsolatedContainer(process, log)
        wait_until(
            lambda: process.poll() is not None or "Kafka Server started" in container.output,
            details=lambda: container.output,
        )
        yield container
    finally:
        process.kill()
        process.wait()


def pasted_lines(output: str) -> dict[str, str]:
    """Return the variables that an output offers, as a mapping and as a list, for a compose file."""
    as_mapping = yaml.safe_load("\n".join(re.findall(r"^      \w.*", output, re.MULTILINE))) or {}
    as_list = yaml.safe_load("\n".join(re.findall(r"^      - .*", output, re.MULTILINE))) or []
    variables = dict(line.split("=", 1) for line in as_list)
    assert variables == as_mapping
    return variables


def following_the_advice(output: str, variables: Mapping[str, str]) -> dict[str, str]:
    """Return the variables after the user has done what the output says."""
    paragraphs = [" ".join(paragraph.split()) for paragraph in output.split("\n\n")]
    removals = " ".join(text for text in paragraphs if text.startswith("Remove these variables:"))
    removed = re.findall(r"[A-Z]+_\w+", removals)
    renamed = re.findall(r"Move the value of (\w+) to (\w+)", " ".join(paragraphs))
    kept = {name: value for name, value in variables.items() if name not in removed}
    return kept | {new: variables[old] for old, new in renamed} | pasted_lines(output)
