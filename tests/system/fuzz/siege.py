"""Attack a cluster with a hostile client, and check the effect on each node and on a bystander at each
node."""

import asyncio
import time
from collections import deque
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from typing import Final

from tests.support.waiting import wait_until
from tests.system.fuzz.bystander import Bystander, standing_by
from tests.system.fuzz.cluster import NODE_IDS, three_nodes
from tests.system.fuzz.extremes import Extreme
from tests.system.fuzz.hostile_clients import Client, send
from tests.system.fuzz.observed_node import FAULT, ObservedNode
from tests.system.fuzz.resources import Resources

_GROWTH_MIB_MAX: Final = 256
_PATIENCE_S_MIN, _PATIENCE_S_MAX, _BYTES_PER_S_OF_PATIENCE = 0.3, 10, 50_000
"""The client then disconnects. Its request may be waiting, for example for other members."""


class _Watch:
    """The checks of one node."""

    def __init__(self, node_id: int, node: ObservedNode, bystander: Bystander) -> None:
        self._name, self._node, self._bystander = f"Node {node_id}", node, bystander
        wait_until(lambda: not bystander.report().error, "a partition for the bystander")
        self._before_mib = node.memory_mib()
        self._logged: deque[tuple[float, int]] = deque()
        """Monotonic times and sizes of the log output of the last minute."""
        node.new_output()

    def harm(self, client: Client) -> list[str]:
        experience, output = self._bystander.report(), self._node.new_output()
        if self._node.has_halted:
            return [f"{self._name} has halted: {output[-2_000:]}"]
        found = []
        if fault := FAULT.search(output):
            found.append(f"logged an error: {output[fault.start() :][:3_000]}")
        if experience.error:
            found.append(f"failed a bystander with {experience.error}.")
        if client.wait_ms_max is not None:
            if experience.longest_wait_ms > client.wait_ms_max:
                found.append(f"made a bystander wait for {experience.longest_wait_ms:.0f} ms.")
            found += self._check_memory()
        if client.log_bytes_per_minute_max is not None:
            found += self._check_log(output, client.log_bytes_per_minute_max)
        return [f"{self._name} {each}" for each in found]

    def _check_memory(self) -> Iterator[str]:
        peak_mib = self._node.memory_mib("VmHWM")
        if peak_mib - self._before_mib > _GROWTH_MIB_MAX:
            yield f"grew by {peak_mib - self._before_mib:.0f} MiB."
            self._before_mib = peak_mib  # do not blame the next requests

    def _check_log(self, output: str, bytes_max: int) -> Iterator[str]:
        now_s = time.monotonic()
        self._logged.append((now_s, len(output.encode())))
        while self._logged[0][0] < now_s - 60:
            self._logged.popleft()
        if (size := sum(size for _, size in self._logged)) > bytes_max:
            yield f"logged {size} bytes within a minute: {output[-500:]}"
            self._logged.clear()


class Siege:
    """Sends requests to the first broker or the active controller, and watches all nodes."""

    def __init__(
        self, nodes: Sequence[ObservedNode], bystanders: Sequence[Bystander], resources: Resources
    ) -> None:
        self.nodes, self.broker, self.resources = nodes, nodes[0], resources
        self.attacks = 0
        self._watches = list(map(_Watch, NODE_IDS, nodes, bystanders))

    @property
    def active_controller(self) -> ObservedNode:
        return self.nodes[NODE_IDS.index(wait_until(self.resources.active_controller))]

    @property
    def has_halted_node(self) -> bool:
        return any(node.has_halted for node in self.nodes)

    def attack(self, client: Client, extreme: Extreme, timeout_s: float | None = None) -> list[str]:
        """Send the requests and read the responses. Return the harm that they did."""
        self.attacks += 1
        node = self.active_controller if client.is_at_controller else self.broker
        patience_s = min(_PATIENCE_S_MAX, _PATIENCE_S_MIN + len(extreme.frames) / _BYTES_PER_S_OF_PATIENCE)
        try:
            asyncio.run(send(client, node.ports[client.listener], extreme, timeout_s or patience_s))
        except (OSError, EOFError) as error:
            return [f"The client could not log in: {error!r}", *self.harm(client)]
        return self.harm(client)

    def harm(self, client: Client) -> list[str]:
        """Return what has happened to the nodes since the last call, and that this client must not cause."""
        return [harm for watch in self._watches for harm in watch.harm(client)]


@contextmanager
def besieged(directory: Path, *, has_bugs: bool = False) -> Iterator[Siege]:
    """Start the nodes and their bystanders, and stop them at the end."""
    with three_nodes(directory, has_bugs=has_bugs) as nodes, ExitStack() as stack:
        resources = stack.enter_context(closing(Resources(nodes[0], NODE_IDS)))
        bystanders = [stack.enter_context(standing_by(node, index)) for index, node in enumerate(nodes)]
        yield Siege(nodes, bystanders, resources)
