"""Another project can install Ottla from a checkout, and test its services with it."""

import os
import subprocess
import sys
import sysconfig
from pathlib import Path

import pytest

from ottla.testing import broker
from tests.docs.page import blocks
from tests.support.paths import ROOT

SAVED_AS = "saved as "
CLIENT_TEST = """
from ottla.client import Topic
from ottla.client.blocking import Admin, Consumer, Producer, ShareConsumer

def test_compressed_json_is_written_and_read():
    vitals = Topic("vitals", value=dict)
    with Producer(bootstrap_servers="SERVERS", compression_type="zstd") as producer:
        producer.send(vitals, {"pulse": 72})
    with Consumer(vitals, bootstrap_servers="SERVERS", group_id="ward", auto_offset_reset="earliest") as ward:
        assert next(ward).value == {"pulse": 72}
"""


def run(commands: str, directory: Path) -> str:
    environment = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    completed = subprocess.run(
        ["sh", "-ec", commands],
        cwd=directory,
        env=environment,
        capture_output=True,
        text=True,
        timeout=600,
    )
    assert completed.returncode == 0, completed.stdout + completed.stderr
    return completed.stdout


@pytest.mark.proof
def test_the_project_of_the_tutorial_works_in_a_new_environment(tmp_path: Path) -> None:
    found = list(blocks(ROOT / "docs/python-tutorial.md"))
    [installation] = [block.text for block in found if "pip install" in block.text]
    project = tmp_path / "laboratory"
    run(installation.replace("path/to/ottla", str(ROOT)), tmp_path)
    for block in found:
        if block.note.startswith(SAVED_AS):
            (project / block.note.removeprefix(SAVED_AS)).write_text(block.text)
    assert "2 passed" in run(". .venv/bin/activate && pytest -q", project)


@pytest.mark.proof
def test_the_client_works_without_the_packages_of_nodes(tmp_path: Path) -> None:
    [command] = [block.text for block in blocks(ROOT / "docs/python-client.md") if "--no-deps" in block.text]
    run("python3 -m venv .venv && .venv/bin/pip install pytest", tmp_path)
    run(".venv/bin/" + command.replace("path/to/ottla", str(ROOT)), tmp_path)
    with broker() as node:
        (tmp_path / "test_client.py").write_text(CLIENT_TEST.replace("SERVERS", node.bootstrap))
        assert "1 passed" in run(".venv/bin/pytest -q", tmp_path)


def test_to_import_the_client_only_the_package_for_checksums_is_needed(tmp_path: Path) -> None:
    [package] = Path(sysconfig.get_path("purelib")).glob("crc32c")
    (tmp_path / "crc32c").symlink_to(package)
    program = "import ottla.client.blocking, ottla.client.admin, ottla.client.share_consumer, ottla.testing"
    without_site_packages = [sys.executable, "-S", "-c", program]
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join((str(ROOT / "src"), str(tmp_path)))}
    assert subprocess.run(without_site_packages, env=environment).returncode == 0
