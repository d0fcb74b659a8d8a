"""Ways to break the hospital. The first sentence of a docstring is its button, and the rest explains it."""

import asyncio
import random
import signal
from collections.abc import Awaitable, Callable, Collection
from typing import Final

from hospital.demo.deployment import Deployment
from hospital.demo.ports import NODES_MAX

Fault = Callable[[Deployment], Awaitable[None]]


class Impossible(Exception):
    """The fault does not fit this deployment."""


async def kill_broker(hospital: Deployment) -> None:
    """Kill a broker.

    Replicas on the others take over within seconds. It is back after 30 s.
    """
    name = f"node-{random.choice(_nodes(hospital))}"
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

    A standby of the cluster takes over, and the outbox sends the newer events again.
    """
    _nodes(hospital)
    await hospital.wait_for("backup", lambda: hospital.backups.verify(hospital.cluster_id))
    hospital.lost_cluster.write_text(hospital.cluster_id)
    await kill_everything(hospital)
    await hospital.wait_for("backup", lambda: hospital.backups.verify(hospital.cluster_id))
    await hospital.hand_over("--erase")
    hospital.backups.delete_all_but(hospital.cluster_id)


async def second_pharmacy(hospital: Deployment) -> None:
    """Start or stop a second pharmacy.

    Both take prescriptions from one partition. The timelines show who dispenses.
    """
    if "pharmacy-2" in hospital.processes.running:
        await hospital.processes.stop("pharmacy-2")
    else:
        hospital.processes.start(
            "pharmacy-2", hospital.service("pharmacy", "hospital.services.pharmacy", "pharmacy-2")
        )


async def add_broker(hospital: Deployment) -> None:
    """Add a broker.

    Its share of the partitions moves to it, while all services go on.
    """
    if (new := max(_nodes(hospital)) + 1) > NODES_MAX:
        raise Impossible(f"{NODES_MAX} brokers are enough for one machine.")
    hospital.nodes.append(new)
    await hospital.start_node(new)
    await hospital.wait_for("rebalance", hospital.rebalance)


async def replay_board(hospital: Deployment) -> None:
    """Delete the board's data.

    The board reads all topics again from their start, and shows the same ward.
    """
    await hospital.processes.stop("board")
    for file in (hospital.directory / "board").glob("board.db*"):
        file.unlink()
    hospital.processes.start("board")


def _nodes(hospital: Deployment) -> list[int]:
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
    """Raise Impossible if one of these faults could start a node during a restore."""
    if "lose-site" in names and len(names) > 1:
        raise Impossible("Wait until the other fault has ended.")


def describe(name: str) -> tuple[str, str]:
    """Return the button and the explanation of a fault."""
    title, _, rest = (FAULTS[name].__doc__ or "").partition(".")
    return title, rest.strip()
