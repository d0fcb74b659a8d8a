"""An encrypted tier's mirror is also encrypted, so a second site needs both the key pair and the store."""

import asyncio
from contextlib import suppress
from functools import partial
from pathlib import Path

import pytest
from click.testing import CliRunner
from cryptography.hazmat.primitives.asymmetric import rsa
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, PublicFormat

from ottla.backup.mirror.mirror import MirrorStores
from ottla.backup.repository.points import find_point
from ottla.backup.restoring.standby import Standby
from ottla.cli.commands import backup, restore, standby
from ottla.cli.recovery.backup_access import open_backup
from ottla.cli.recovery.new_nodes import NewNodes
from ottla.client.runtime.ports import wall_ms
from ottla.server.config.tiering import URL
from tests.backup.test_mirror import TieredSite, keys_with, with_history
from tests.backup.test_standby import clock_off_by

pytestmark = pytest.mark.integration

_MISTAKES = {
    "no key pair": "its key pair 'k1' is missing",
    "another key pair": "can't decrypt it",
    "another store": "can't read the history",
    "the old tier": f"Set {URL} to",
}


def new_key_pair(directory: Path) -> dict[str, str]:
    """Write a key pair, and return the settings of a broker that encrypts with it."""
    key = rsa.generate_private_key(public_exponent=65537, key_size=2048)
    pems = {
        "private": key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()),
        "public": key.public_key().public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo),
    }
    settings = {"enabled": "true", "key.pair.id": "k1", "key.pairs": "k1"}
    for kind, pem in pems.items():
        (directory / kind).write_bytes(pem)
        settings[f"key.pairs.k1.{kind}.key.file"] = str(directory / kind)
    return {f"rsm.config.encryption.{name}": value for name, value in settings.items()}


class Stores:
    """The backup and the mirror of a simulated site with an encrypted tier, as directories."""

    def __init__(self, directory: Path) -> None:
        self.backup, self.mirror = directory / "backup", directory / "mirror"
        self.tier = directory / "tier"
        self.key_pair = new_key_pair(directory)
        with_history(self._fill, **self.key_pair)()

    async def _fill(self, site: TieredSite) -> None:
        self.point_ms = (await site.back_up()).point_ms
        for directory, store in (
            (self.backup, site.store),
            (self.mirror, site.mirror),
            (self.tier, site.tier),
        ):
            for key, content in store.objects.items():
                (directory / key).parent.mkdir(parents=True, exist_ok=True)
                (directory / key).write_bytes(content)

    def second_site(self, directory: Path, mistake: str | None) -> NewNodes:
        wrong_stores = {"another store": directory, "the old tier": self.tier}
        settings = {URL: str(wrong_stores.get(mistake or "", self.mirror))}
        if mistake != "no key pair":
            settings |= new_key_pair(directory) if mistake == "another key pair" else self.key_pair
        return NewNodes(str(directory / "data"), 1, None, None, list(settings.items()))

    async def follow(self, new: NewNodes) -> str | None:
        """Run one round of a standby at the time of the restore point, and return why it is not ready."""
        with new.on_disk() as nodes, clock_off_by((self.point_ms - wall_ms()) / 1000):
            process = Standby(partial(open_backup, str(self.backup), None), nodes, new.brokers)
            await process.catch_up()
            await process.scrub_next()
            await process.close()
            return process.problem()


@pytest.fixture(scope="module")
def stores(tmp_path_factory: pytest.TempPathFactory) -> Stores:
    return Stores(tmp_path_factory.mktemp("stores"))


def options_of(new: NewNodes) -> list[str]:
    return ["--dir", new.directory, *(f"--override={name}={value}" for name, value in new.overrides)]


def test_history_stays_encrypted_in_the_mirror_and_is_served_after_a_restore(stores: Stores) -> None:
    async def check(site: TieredSite) -> None:
        names = await site.names()
        assert not (await site.back_up()).restore_point.omissions
        await site.lose_and_restore()
        assert await site.names() == names
        assert not keys_with(names[0], site.mirror.objects | site.store.objects)

    with_history(check, **stores.key_pair)()


def test_a_standby_with_the_key_pair_and_the_mirror_is_ready(stores: Stores, tmp_path: Path) -> None:
    assert asyncio.run(stores.follow(stores.second_site(tmp_path, mistake=None))) is None


@pytest.mark.parametrize("mistake", _MISTAKES)
def test_a_restore_that_cannot_read_the_history_changes_nothing(
    stores: Stores, tmp_path: Path, mistake: str
) -> None:
    new = stores.second_site(tmp_path, mistake)
    result = CliRunner().invoke(restore.command, ["cluster", str(stores.backup), *options_of(new)])
    assert result.exit_code == 1
    assert _MISTAKES[mistake] in result.output
    assert not Path(new.directory).exists()


@pytest.mark.parametrize("mistake", _MISTAKES)
def test_a_standby_with_unreadable_history_is_not_ready_and_warns_when_promoted(
    stores: Stores, tmp_path: Path, mistake: str
) -> None:
    new = stores.second_site(tmp_path, mistake)
    assert _MISTAKES[mistake] in str(asyncio.run(stores.follow(new)))
    result = CliRunner().invoke(standby.command, ["promote", *options_of(new)])
    assert result.exit_code == 0
    assert "Warning: Node 1 can't read the history" in result.output


def test_a_drill_rejects_a_node_configured_with_the_old_tier(stores: Stores, tmp_path: Path) -> None:
    original = stores.second_site(tmp_path, mistake=None)
    asyncio.run(stores.follow(original))
    new = stores.second_site(tmp_path / "drill", "the old tier")
    result = CliRunner().invoke(standby.command, ["drill", "--from", original.directory, *options_of(new)])
    assert result.exit_code == 1
    assert _MISTAKES["the old tier"] in result.output


def test_a_topic_restore_rejects_the_old_tier(stores: Stores, tmp_path: Path) -> None:
    (file := tmp_path / "tier.properties").write_text(f"{URL}={stores.tier}")
    arguments = ["topics", str(stores.backup), "127.0.0.1:1", "--topic=vitals", f"--tier={file}"]
    result = CliRunner().invoke(restore.command, arguments)
    assert result.exit_code == 1
    assert _MISTAKES["the old tier"] in result.output


def test_verify_works_without_the_key_pair_and_reports_unread_segments(stores: Stores) -> None:
    result = CliRunner().invoke(
        backup.command, ["verify", str(stores.backup), f"--mirror={stores.mirror}"], standalone_mode=False
    )
    assert result.return_value == 0
    assert "segments were not read" in result.output


def test_verify_lists_damaged_objects_as_a_json_array(stores: Stores) -> None:
    result = CliRunner().invoke(backup.command, ["verify", str(stores.backup), "--json"])
    assert '"damages": []' in result.output


def test_verify_asks_for_a_missing_mirror_and_does_not_report_the_backup_as_intact(stores: Stores) -> None:
    result = CliRunner().invoke(backup.command, ["verify", str(stores.backup)], standalone_mode=False)
    assert result.return_value == 3
    assert "Add --mirror" in result.output
    assert "intact" not in result.output


@pytest.mark.parametrize("is_added_later", [False, True])
def test_restore_points_continue_but_full_copies_wait_if_the_key_pair_is_missing(
    stores: Stores, is_added_later: bool
) -> None:
    async def check(site: TieredSite) -> None:
        await site.back_up()
        await site.admit("Rosa", "Juan")
        names = await site.names()
        outdated = MirrorStores(site.settings._replace(key_pairs={}), site.tier, site.mirror)
        with suppress(TimeoutError):
            await asyncio.wait_for(site.back_up(follows=True, needs_new_base=True, mirror=outdated), 12)
        point = await find_point(await site.repository())
        assert "its key pair 'k1' is missing" in point.restore_point.omissions[0]
        if is_added_later:
            point = await site.back_up()
        assert point.series == 1 + is_added_later
        await site.lose_and_restore()
        assert await site.names() == names

    with_history(check, **stores.key_pair)()
