"""Tests for the threads that decode records."""

import asyncio
import threading

from ottla.overview.records.scanning.threads import run_in_thread


def test_decoding_blocked_on_a_registry_does_not_starve_logins_of_threads() -> None:
    async def run() -> None:
        answered = threading.Event()
        waiting = asyncio.gather(*(run_in_thread(lambda: answered.wait(60)) for _ in range(40)))
        await asyncio.sleep(0)
        await asyncio.to_thread(answered.set)
        assert all(await waiting)

    asyncio.run(run())
