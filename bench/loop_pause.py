"""Print the longest event-loop pause of `ottla.client` in seconds, from its start to its end.

Run as `python -m bench.loop_pause VERB BOOTSTRAP TOPIC COUNT SIZE`.
"""

import asyncio
import sys
import time

import ottla.client.consumer
import ottla.client.producer  # noqa: F401  # imports are not part of the measurement
from bench.python_client import WORK, new_records


async def longest_pause_s(verb: str, bootstrap: str, topic: str, count: str, size: str) -> float:
    """Return the longest iteration of the event loop while the client works."""
    records = new_records(int(count), int(size), has_keys=True)
    work = asyncio.ensure_future(WORK["ottla.client"][verb](bootstrap, topic, int(count), records))
    longest_s = 0.0
    while not work.done():
        started_s = time.perf_counter()
        await asyncio.sleep(0)
        longest_s = max(longest_s, time.perf_counter() - started_s)
    await work
    return longest_s


if __name__ == "__main__":
    print(asyncio.run(longest_pause_s(*sys.argv[1:])))
