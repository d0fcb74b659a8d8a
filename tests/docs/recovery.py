"""Follow the restore drill and the recovery runbook while watching what a sink delivers to its target."""

import json
import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread
from typing import Any

import yaml

from tests.docs.deployment import next_restore_point, own_address, steps_of
from tests.docs.page import blocks
from tests.support.paths import ROOT
from tests.support.waiting import wait_until

DRILL_PAGE = ROOT / "docs/operations/backup.md"
OLD_URL = "/backups/first"
NEW_URL = "/backups/second"
_TOPIC = "connect-alarms"  # User:connect may read every topic with this prefix
_DECLARATIONS = """
topics:
  {topic}: {{partitions: 1}}
connectors:
  pager:
    config:
      connector.class: io.confluent.connect.http.HttpSinkConnector
      topics: {topic}
      http.api.url: {url}
      value.converter: org.apache.kafka.connect.storage.StringConverter
"""
Run = Callable[[str], str]
"""Runs shell commands, and returns their output."""


class Pager:
    """The target of an HTTP sink. It runs outside the containers, so a drill's sink could reach it too."""

    def __init__(self, url: str, received: set[str]) -> None:
        self.declarations = _DECLARATIONS.format(topic=_TOPIC, url=url)
        self.received = received

    def write(self, run: Run, admin: str, alarm: str) -> None:
        """Write an alarm to the sink's topic. `admin` is a command that passes its input on."""
        run(f"echo {alarm} | {admin} produce {_TOPIC} --no-schema")

    def expect_delivery(self, run: Run, admin: str, alarm: str) -> None:
        self.write(run, admin, alarm)
        wait_until(lambda: alarm in self.received, f"the alarm {alarm}", timeout_s=180, interval_s=1)


@contextmanager
def running_pager(peer: str) -> Iterator[Pager]:
    """Serve at the address that this machine has in the network of `peer`."""
    received: set[str] = set()

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            received.add(self.rfile.read(int(self.headers["Content-Length"])).decode())
            self.send_response(HTTPStatus.NO_CONTENT)
            self.end_headers()

    host = own_address(peer)
    with ThreadingHTTPServer((host, 0), Handler) as server:
        Thread(target=server.serve_forever).start()
        try:
            yield Pager(f"http://{host}:{server.server_port}/alarms", received)
        finally:
            server.shutdown()


def drill_steps(heading: str, name: str, point: str) -> list[str]:
    """Return the commands of each drill step, for a project or namespace called `name`."""
    values = {"ottla-drill": name, "URL": OLD_URL, "TIME": point, "12h": "15m"}
    placeholder = re.compile(rf"\b({'|'.join(values)})\b")
    return [placeholder.sub(lambda found: values[found[0]], step) for step in steps_of(DRILL_PAGE, heading)]


def drill_values() -> Any:
    """Return the page's example of `drill.yaml`."""
    (text,) = [block.text for block in blocks(DRILL_PAGE) if block.language == "yaml"]
    return yaml.safe_load(text)


def drill_mirror_variables(bucket: str) -> str:
    """Return the lines that the page adds to `drill.env` for tiered storage."""
    (text,) = [block.text for block in blocks(DRILL_PAGE) if "OTTLA_BACKUP_MIRROR" in block.text]
    return text.replace("BUCKET", bucket)


def expect_restored_state(output: str) -> None:
    """Check the output of the drill's verification for a topic, a group and a user."""
    assert {"vitals", _TOPIC, "connect-pager", "ward"} <= set(output.split()), output


def expect_production_is_unaffected(run: Run, admin: str, pager: Pager, drill_admin: str) -> None:
    """Check that production's sink and backup continue, and that the target gets nothing from the drill."""
    pager.write(run, drill_admin, "from-the-drill")
    pager.expect_delivery(run, admin, "during-the-drill")
    next_restore_point(run, admin)
    assert pager.received == {"before-the-drill", "during-the-drill"}


def finish_recovery(run: Run, page: Path, old_stores: str = OLD_URL) -> None:
    """Run the hand-over, the offset confirmation and the erasure, on the platform that `page` describes."""
    is_kubernetes = page.stem == "kubernetes"
    resume, check, erase = (
        step.replace("OLD_URL", old_stores).replace("NEW_URL", NEW_URL)
        for step in steps_of(page.with_name("maintenance.md"), "Install from a backup")
        if step.startswith("kubectl ") == is_kubernetes
    )

    resumed = run(resume)
    assert "Handed over." in resumed
    assert "archive: nothing to confirm." in resumed
    assert "LATEST RESTORE POINTS" in run(check)
    assert "Erased." in run(erase)


def has_restore_points(run: Run, admin: str, url: str) -> bool:
    return bool(json.loads(run(f"{admin} backup list {url} --json"))["restorePoints"])
