"""A node whose log, memory and CPU time can be read while it runs. Needs Linux."""

import re
import time
from collections.abc import Mapping
from pathlib import Path
from types import MappingProxyType

from tests.support.nodes.ottla_node import OttlaNode

FAULT = re.compile("Traceback|Unexpected (?!Kafka request)|Unhandled| FATAL ")
RESOURCE_SETTINGS = {
    "offsets.topic.num.partitions": "3",
    "transaction.state.log.num.partitions": "3",
    "transaction.max.timeout.ms": "86400000",
    "group.initial.rebalance.delay.ms": "0",
    "log.retention.ms": "-1",
}
"""With these settings, the `resources` are created quickly, and last for a day."""
_SCHEDULER_CLOCK = 2


class ObservedNode(OttlaNode):
    """A node with the `listeners` of the fuzzer."""

    read_to: int = 0
    ports: Mapping[str, int] = MappingProxyType({})
    """Ports by listener."""

    @property
    def has_halted(self) -> bool:
        return self.process is None or self.process.poll() is not None

    def new_output(self) -> str:
        """Return the log output since the last call."""
        if self.output.stat().st_size == self.read_to:
            return ""
        with self.output.open("rb") as output:
            output.seek(self.read_to)
            text = output.read()
        self.read_to += len(text)
        return text.decode(errors="replace")

    def memory_mib(self, which: str = "VmRSS") -> float:
        """Return the resident memory, or with `VmHWM` its peak."""
        assert self.process is not None, "the node is running"
        status = Path(f"/proc/{self.process.pid}/status").read_text()
        found = re.search(rf"{which}:\s+(\d+) kB", status)
        assert found is not None, "Linux reports the memory of each process"
        return int(found[1]) / 1024

    def cpu_ms(self) -> float:
        """Return the CPU time of all threads of the node. Raises OSError if it has halted."""
        assert self.process is not None, "the node was started"
        clock = ~self.process.pid << 3 | _SCHEDULER_CLOCK  # as `clock_getcpuclockid`, which Python lacks
        return time.clock_gettime(clock) * 1_000
