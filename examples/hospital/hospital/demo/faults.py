"""Ways to break the hospital.

The panel uses the first sentence of each fault's docstring as its button label, and the rest to explain it.
"""

import asyncio
import random
import signal
from collections.abc import Awaitable, Callable, Collection
from typing import Final

from hospital.demo.deployment import Deployment
from hospital.demo.ports import NODES_MAX

Fault = Callable[[Deployment], Awaitable[None]]


class Impossible(Exception):
    """The fault can't be injected into this deployment."""


class Busy(Impossible):
    """The fault can't be injected while another one is under way."""


async def kill_broker(hospital: Deployment) -> None:
    """Kill a broker.

    Replicas on the other brokers take over within seconds. The broker restarts after 30 s.
    """
    name = f"node-{random.choice(_require_own_nodes(hospital))}"
    await hospital.processes.stop(name, how=signal.SIGKILL)
    await asyncio.sleep(30)
    hospital.processes.start(name)


async def stop_billing(hospital: Deployment) -> None:
    """Stop billing for a minute.

    No other service notices. Admissions wait in Kafka, and are billed later.
    """
    await hospital.processes.stop("billing")
    await asyncio.sleep(60)
    hospital.processes.start("billing")


async def kill_everything(hospital: Deployment) -> None:
    """Kill everything.

    All processes die at once, and recover from their disks.
    """
    names = list(hospital.processes.running)
    await hospital.processes.stop(*names, how=signal.SIGKILL)
    await asyncio.sleep(2)
    await hospital.start(report=lambda _: None)
    for name in names:
        hospital.processes.start(name)


async def lose_site(hospital: Deployment) -> None:
    """Lose the whole site.

    A standby cluster takes over, and the outbox resends the most recent events.
    """
    _require_own_nodes(hospital)
    await hospital.wait_for("backup", lambda: hospital.backups.verify(hospital.cluster_id))

    hospital.lost_cluster.write_text(hospital.cluster_id)
    await kill_everything(hospital)

    await hospital.wait_for("backup", lambda: hospital.backups.verify(hospital.cluster_id))
    await hospital.hand_over("--erase")
    hospital.backups.delete_all_but(hospital.cluster_id)


async def second_pharmacy(hospital: Deployment) -> None:
    """Start or stop a second pharmacy.

    Both take prescriptions from the same partition. The timelines show which one dispensed each drug.
    """
    if "pharmacy-2" in hospital.processes.running:
        await hospital.processes.stop("pharmacy-2")
    else:
        hospital.processes.start(
            "pharmacy-2", hospital.service("pharmacy", "hospital.services.pharmacy", "pharmacy-2")
        )


async def add_broker(hospital: Deployment) -> None:
    """Add a broker.

    The new broker takes over its share of the partitions while all services keep running.
    """
    if (new := max(_require_own_nodes(hospital)) + 1) > NODES_MAX:
        raise Impossible(f"{NODES_MAX} brokers are enough for one machine.")
    hospital.nodes.append(new)
    await hospital.start_node(new)
    await hospital.wait_for("rebalance", hospital.rebalance)
    await hospital.start_standbys()


async def replay_board(hospital: Deployment) -> None:
    """Delete the board's data.

    The board rereads every topic from the beginning, and ends up showing the same ward.
    """
    await hospital.processes.stop("board")
    for file in (hospital.directory / "board").glob("board.db*"):
        file.unlink()
    hospital.processes.start("board")


def _require_own_nodes(hospital: Deployment) -> list[int]:
    if not hospital.nodes:
        raise Impossible("The brokers belong to another cluster.")
    return hospital.nodes


FAULTS: Final[dict[str, Fault]] = {
    fault.__name__.replace("_", "-"): fault
    for fault in (
        kill_broker,
        stop_billing,
        kill_everything,
        lose_site,
        second_pharmacy,
        add_broker,
        replay_board,
    )
}


def check_together(names: Collection[str]) -> None:
    """Raise Busy if running these faults together could start a node during a restore."""
    if "lose-site" in names and len(names) > 1:
        raise Busy("Wait until the other fault has ended.")


def describe(name: str) -> tuple[str, str]:
    """Return a fault's button label and explanation."""
    title, _, rest = (FAULTS[name].__doc__ or "").partition(".")
    return title, rest.strip()
