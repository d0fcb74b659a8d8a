"""Tests that a node with a corrupt metadata log file fails to start and names the file in its error."""

import pytest

from ottla.server.node.storage.log_directories import StorageError
from ottla.sim.mount import Mount
from ottla.sim.world import SimWorld
from tests.sim.scenarios.single_node import single_node

FOLDER = "/data/__cluster_metadata-0"


@pytest.mark.parametrize(
    ("name", "content", "named"),
    [
        pytest.param("quorum-state", b"", f"{FOLDER}/quorum-state: File ended prematurely.", id="empty"),
        pytest.param("quorum-state", bytes(90), f"{FOLDER}/quorum-state: ", id="zeros"),
        pytest.param(
            "00000000000000000000-0000000000.checkpoint",
            bytes(90),
            f"The metadata in {FOLDER} ",
            id="snapshot",
        ),
    ],
)
def test_the_error_names_the_corrupt_file(name: str, content: bytes, named: str) -> None:
    world = SimWorld(1)
    machine = single_node(world)

    async def live() -> None:
        await machine.start()
        await machine.stop()
        Mount(machine.disk).replace(f"{FOLDER}/{name}", content)
        with pytest.raises(StorageError) as refusal:
            await machine.start()
        assert named in str(refusal.value)
        assert "Restore the" in str(refusal.value)

    world.run(live())


def test_a_sole_controller_starts_without_its_quorum_state_file() -> None:
    world = SimWorld(1)
    machine = single_node(world)

    async def live() -> None:
        await machine.start()
        await machine.stop()
        Mount(machine.disk).remove(f"{FOLDER}/quorum-state")
        await machine.start()
        await machine.stop()

    world.run(live())
