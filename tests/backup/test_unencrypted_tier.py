"""An encrypted backup withholds unencrypted segments from its mirror, and keeps creating restore points."""

import asyncio
from contextlib import suppress
from pathlib import Path

import pytest

from ottla.backup.mirror.mirror import MirrorStores
from ottla.backup.repository.points import find_point
from ottla.backup.verification import is_restorable, verify
from ottla.server.config.tiering import KeyFiles
from tests.backup.test_encrypted_mirror import new_key_pair
from tests.backup.test_mirror import TieredSite, keys_with, with_history
from tests.backup.test_standby import SecondSite

pytestmark = pytest.mark.integration

OPTION = "--allow-unencrypted-mirror"


def encrypted_only(site: TieredSite) -> MirrorStores:
    return MirrorStores(site.settings, site.tier, site.mirror, requires_encryption=True)


def mirrored_logs(site: TieredSite) -> list[str]:
    return [key for key in site.mirror.objects if key.endswith(".log")]


async def follow(site: TieredSite, **options: object) -> None:
    with suppress(TimeoutError):
        await asyncio.wait_for(site.back_up(follows=True, mirror=encrypted_only(site), **options), 30)


@with_history
async def test_a_first_backup_reports_the_withheld_history_and_keeps_all_later_records(
    site: TieredSite,
) -> None:
    await follow(site)
    await site.admit("Rosa", "Juan", "Pau")
    point = await site.back_up(mirror=encrypted_only(site))

    assert not mirrored_logs(site)
    assert OPTION in point.restore_point.omissions[0]
    assert "lacks history of vitals-0" in point.restore_point.omissions[1]
    assert not is_restorable(await verify(await site.repository(), mirror=site.mirror))

    await site.lose_and_restore()
    assert all(keys_with(name, site.machine.disk.contents("/")) for name in ("Rosa", "Juan", "Pau"))


@with_history
async def test_allowing_the_mirror_completes_the_backup_and_its_standby(site: TieredSite) -> None:
    names = await site.names()
    await site.back_up(mirror=encrypted_only(site))
    await (standby := SecondSite(site)).follow()

    assert not (await site.back_up()).restore_point.omissions
    await standby.follow()
    await standby.promote_alone(site.point_times[-1])
    assert await site.names() == names


@with_history
async def test_a_complete_backup_stays_complete_although_new_segments_are_withheld(site: TieredSite) -> None:
    await site.back_up()
    logs = mirrored_logs(site)
    await site.admit("Rosa", "Juan", "Pau")
    names = await site.names()
    await follow(site, needs_new_base=True)

    point = await find_point(await site.repository())
    assert point.series == 1
    assert [OPTION in omission for omission in point.restore_point.omissions] == [True]
    assert mirrored_logs(site) == logs

    await (standby := SecondSite(site)).follow()
    await standby.promote_alone(point.point_ms)
    assert await site.names() == names


def test_an_encrypted_tier_is_mirrored(tmp_path: Path) -> None:
    async def check(site: TieredSite) -> None:
        names = await site.names()
        assert not (await site.back_up(mirror=encrypted_only(site))).restore_point.omissions
        await site.lose_and_restore()
        assert await site.names() == names

    with_history(check, **new_key_pair(tmp_path))()


def test_segments_from_before_the_tier_was_encrypted_are_withheld(tmp_path: Path) -> None:
    new_key_pair(tmp_path)
    key_pairs = {"k1": KeyFiles(public=str(tmp_path / "public"), private=str(tmp_path / "private"))}

    async def check(site: TieredSite) -> None:
        site.settings = site.settings._replace(key_pairs=key_pairs, key_pair_id="k1")
        point = await site.back_up(mirror=encrypted_only(site))
        assert OPTION in point.restore_point.omissions[0]
        assert not mirrored_logs(site)

    with_history(check)()
