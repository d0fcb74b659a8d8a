"""A mirror belongs to one backup, and a takeover leaves the previous backup restorable."""

import asyncio

import pytest

from ottla.backup.errors import BackupError
from ottla.backup.mirror.claims import CLAIMS
from ottla.backup.mirror.mirror import MirrorStores
from ottla.backup.repository.points import find_point
from tests.backup.site import VITALS
from tests.backup.test_mirror import TieredSite, keys_with, with_history
from tests.sim.scenarios.object_store import SimStore

pytestmark = pytest.mark.integration

_SHORT_MS = 4_000


async def take_over(site: TieredSite) -> None:
    site.store = SimStore()
    await site.back_up(mirror=MirrorStores(site.settings, site.tier, site.mirror, takes_over=True))


async def survives_pruning(site: TieredSite) -> bool:
    """Delete the first record, let all series with it expire, and return whether the mirror still has it."""
    await site.admin.delete_records({VITALS: 1})
    for _ in range(2):
        await asyncio.sleep(5)
        await site.back_up(keep_ms=_SHORT_MS)
    return bool(keys_with("Zacarias", site.mirror.objects))


def claims_of(site: TieredSite) -> list[str]:
    return sorted(key for key in site.mirror.objects if key.startswith(CLAIMS))


@with_history
async def test_a_second_backup_is_rejected_and_leaves_the_mirror_unchanged(site: TieredSite) -> None:
    await site.back_up()
    before = dict(site.mirror.objects)
    site.store = SimStore()
    with pytest.raises(BackupError, match="--take-over-mirror"):
        await site.back_up()
    assert site.mirror.objects == before


@with_history
async def test_a_takeover_honours_the_latest_keep_period_of_each_earlier_backup(
    site: TieredSite,
) -> None:
    await site.back_up(keep_ms=_SHORT_MS)
    await site.back_up(keep_ms=25_000)
    await take_over(site)
    await site.back_up(keep_ms=_SHORT_MS)
    await take_over(site)
    assert await survives_pruning(site)
    await asyncio.sleep(10)
    assert not await survives_pruning(site)


@with_history
async def test_a_backup_without_a_keep_period_retains_history_until_its_claim_is_deleted(
    site: TieredSite,
) -> None:
    await site.back_up()
    await take_over(site)
    assert await survives_pruning(site)
    await site.mirror.delete(claims_of(site)[:-1])
    assert not await survives_pruning(site)


@with_history
async def test_a_running_backup_that_loses_its_mirror_reports_the_loss_and_stops_pruning(
    site: TieredSite,
) -> None:
    old = await site.repository()
    stores = MirrorStores(site.settings, site.tier, site.mirror, takes_over=True)
    running = asyncio.create_task(site.back_up(follows=True, interval_s=1, keep_ms=_SHORT_MS, mirror=stores))
    await asyncio.sleep(4)
    await take_over(site)
    await site.admin.delete_records({VITALS: 1})
    await asyncio.sleep(12)
    assert running.cancel()
    assert "belongs to another backup" in (await find_point(old)).restore_point.omissions[0]
    assert keys_with("Zacarias", site.mirror.objects)


@with_history
async def test_only_a_backup_with_restore_points_can_reclaim_an_unclaimed_mirror(site: TieredSite) -> None:
    await site.back_up()
    await site.mirror.delete(claims_of(site))
    existing = site.store
    site.store = SimStore()
    with pytest.raises(BackupError, match="--take-over-mirror"):
        await site.back_up()
    site.store = existing
    assert not (await site.back_up()).restore_point.omissions


@with_history
async def test_a_mirror_that_was_handed_over_cannot_be_taken_over(site: TieredSite) -> None:
    await site.back_up()
    await site.lose_and_restore()
    await site.hand_over(site.mirror)
    with pytest.raises(BackupError, match="empty directory or prefix"):
        await take_over(site)
