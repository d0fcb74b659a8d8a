"""A second site's disk usage and reads depend on the local log size, not on the cluster's total history."""

import asyncio

import pytest

from tests.backup.site import VITALS, Site, on_site
from tests.backup.test_mirror import TieredSite, with_history
from tests.backup.test_standby import SecondSite, follow_after
from tests.sim.scenarios.object_store import SimStore

pytestmark = pytest.mark.integration

_SEGMENT_BYTES = 50_000
_LIST_BYTES_PER_SEGMENT = 1_000


class MeteredStore(SimStore):
    """A view of a store that counts the bytes which are read."""

    def __init__(self, store: SimStore) -> None:
        super().__init__()
        self.objects = store.objects
        self.read_bytes = 0

    async def get(self, key: str, positions: range | None = None) -> bytes | None:
        content = await super().get(key, positions)
        self.read_bytes += len(content or b"")
        return content


def costs_after(segments: int) -> dict[str, int]:
    """Return the costs in bytes of a standby that has followed while `segments` became history."""
    costs = {}

    @with_history
    async def measure(site: TieredSite) -> None:
        standby = SecondSite(site)
        process = standby.process(window_ms=0)
        await site.admin.alter_configs(VITALS.topic, {"internal.segment.bytes": str(_SEGMENT_BYTES)})
        for _ in range(segments):
            await site.admit("Rosa".ljust(_SEGMENT_BYTES - 1_000))
            await site.back_up()
            await process.catch_up()
        await process.close()
        costs["disk"] = sum(map(len, standby.machine.disk.contents("/").values()))
        site.lose_disk()
        site.machine.disk = standby.machine.disk
        backup = site.store = MeteredStore(site.store)
        mirror = site.machine.object_store = MeteredStore(site.mirror)
        await site.restore()
        await site.write("Pilar")
        costs["reads"] = backup.read_bytes + mirror.read_bytes
        assert (await site.names()).count("Rosa") == segments

    measure()
    return costs


def test_standby_disk_usage_and_promotion_reads_grow_only_with_the_segment_list() -> None:
    short, long = costs_after(3), costs_after(9)
    assert long["disk"] - short["disk"] < 6 * _LIST_BYTES_PER_SEGMENT
    assert long["reads"] - short["reads"] < 6 * _LIST_BYTES_PER_SEGMENT


@pytest.mark.parametrize("promotes", [False, True])
def test_a_recopied_compacted_log_contains_only_the_latest_value_per_key(promotes: bool) -> None:
    @on_site()
    async def check(site: Site) -> None:
        await site.admin.create_topic(
            VITALS.topic,
            1,
            configs={
                "internal.segment.bytes": "3000",
                "cleanup.policy": "compact",
                "min.compaction.lag.ms": "3600000",
            },
        )
        await site.write("Luis", key="bed 1")
        standby = await follow_after(site, lambda: site.write(*["Ana" * 600] * 8, "Eva", key="bed 2"))
        await site.write("Rosa" * 500, key="bed 3")
        await site.admin.alter_configs(VITALS.topic, {"min.compaction.lag.ms": "0"})
        await asyncio.sleep(2)
        # The cleaner of the restored node must not do the backup's work.
        await site.admin.alter_configs(VITALS.topic, {"min.compaction.lag.ms": "3600000"})
        await site.back_up(excess_bytes_min=1_000)
        await standby.follow()
        await (standby.promote_alone(site.point_times[-1]) if promotes else site.lose_and_restore())
        assert await site.values() == {0: "Luis", 9: "Eva", 10: "Rosa" * 500}

    check()
