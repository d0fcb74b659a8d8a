"""Tests that a single node imports the cluster modules only when another node joins."""

import os
import subprocess
import sys

import pytest

from tests.support.paths import sources

pytestmark = pytest.mark.integration
_PROGRAM = """
import sys
from ottla.server.core.metadata.image import EMPTY
from ottla.server.node.configuration.node_config import node_config
from ottla.server.node.roles.preloading import Preloader

preloader = Preloader(node_config({
    "node.id": "1",
    "process.roles": "broker,controller",
    "listeners": "PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093",
    "controller.listener.names": "CONTROLLER",
    "controller.quorum.bootstrap.servers": "127.0.0.1:9093",
}))
preloader.before_start()
for node_id in (1, 2):
    preloader.use_image(EMPTY._replace(controllers=EMPTY.controllers.set(node_id, None)))
    print("ottla.server.runtime.peers.isr_proposals" in sys.modules)
"""


def test_a_single_node_preloads_nothing_until_another_node_registers() -> None:
    environment = {**os.environ, "PYTHONPATH": sources()}
    output = subprocess.check_output([sys.executable, "-c", _PROGRAM], env=environment, text=True)
    assert output.split() == ["False", "True"]
