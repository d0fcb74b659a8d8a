"""A node that logs each time that its event loop could not serve clients.

As a program, this module runs `ottla`. It measures the CPU time of the process, including its worker threads,
between two iterations of the event loop. That hardly depends on other processes.
"""

import asyncio
import re
import sys
import time

from tests.system.fuzz.watched_node import WatchedNode

_WAITED = "Clients waited for"
_NOTICED_MS = 20
_PROBE_S = 0.005


class ProbedNode(WatchedNode):
    """A node whose log says how long its clients had to wait."""

    def command(self) -> list[str]:
        python, _, _, *rest = super().command()
        return [python, "-m", __name__, *rest]


def longest_wait_ms(output: str) -> int:
    return max(map(int, re.findall(rf"{_WAITED} (\d+) ms", output)), default=0)


def _probe(before_s: float) -> None:
    now_s = time.process_time()
    waited_ms = int((now_s - before_s) * 1_000)
    if waited_ms > _NOTICED_MS:
        sys.stdout.write(f"{_WAITED} {waited_ms} ms\n")
        sys.stdout.flush()
    asyncio.get_running_loop().call_later(_PROBE_S, _probe, now_s)


if __name__ == "__main__":
    from ottla.cli.main import main
    from ottla.server.node.node import Node

    start = Node.start

    async def start_and_probe(self: Node) -> None:
        await start(self)
        _probe(time.process_time())

    Node.start = start_and_probe  # type: ignore[method-assign]
    main()
