"""Measures a real node's modules and memory after a restart and its first acknowledged record."""

import re
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from tests.support.nodes.ottla_node import OttlaNode

from bench.harness.nodes import Nodes, memory_mb

_TOPIC = "first"
_BARE_PYTHON = (
    "import asyncio, crc32c, sys, uvloop; uvloop.new_event_loop(); print(flush=True); sys.stdin.read()"
)


class Footprint(NamedTuple):
    """The modules and memory that a node needs to start."""

    modules: list[str]
    """Only Ottla's modules, because the others differ between builds of Python."""
    memory_ratio: float
    """Resident memory, relative to a bare Python process with only an event loop and checksums."""


def measure_start() -> Footprint:
    """Measure a node's second startup. The first formats its directory and fills the bytecode cache."""
    with TemporaryDirectory(prefix="budgets-") as path:
        node = OttlaNode(Path(path), environment={"PYTHONVERBOSE": "1"})
        with Nodes([node]) as nodes:
            node.start()
            nodes.create([_TOPIC])
            nodes.append(_TOPIC, 100)
            node.stop()

            node.start()
            nodes.append(_TOPIC, 100)
            modules = re.findall(r"import '(ottla\.[\w.]+)' # ", node.output_since_start.decode())
            return Footprint(sorted(set(modules)), nodes.memory_mb() / _bare_python_mb())


def _bare_python_mb() -> float:
    command = [sys.executable, "-c", _BARE_PYTHON]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout is not None, "it is a pipe"
        process.stdout.readline()
        return memory_mb([process.pid], "Rss")
