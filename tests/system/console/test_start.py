"""Tests for the console that `ottla start` serves."""

from pathlib import Path

from tests.support.console import Visitor
from tests.support.nodes.ottla_node import OttlaNode
from tests.support.oracle.ports import free_ports
from tests.support.waiting import wait_until


def test_the_built_in_console_starts_on_first_request_and_finds_the_registry(tmp_path: Path) -> None:
    console_port, registry_port = free_ports(2)

    class Node(OttlaNode):
        def command(self) -> list[str]:
            return [*super().command(), f"--console-port={console_port}", f"--registry-port={registry_port}"]

    node, visitor = Node(tmp_path), Visitor(f"http://localhost:{console_port}")
    try:
        node.start()
        wait_until(lambda: b"is ready" in node.output_since_start)
        assert visitor.post("/topics", name="vitals").status == 303
        assert "vitals In sync" in visitor.get("/topics").text
        wait_until(lambda: "There are no schemas yet." in visitor.get("/schemas").text)
    finally:
        node.kill()
