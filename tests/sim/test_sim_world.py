"""A simulated world leaves nothing behind."""

from asyncio import sleep

from ottla.client.runtime.ports import PORTS
from ottla.sim.world import SimWorld


def test_clients_read_the_real_clock_after_a_simulation() -> None:
    SimWorld(seed=1).run(sleep(1))
    assert PORTS.get(None) is None
