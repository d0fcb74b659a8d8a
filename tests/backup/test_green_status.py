"""If a backup reports no omissions, a restore recovers everything, regardless of earlier failures.

Repeat one seed with `make test ARGS='tests/backup/test_green_status.py -k seed-7'`.
"""

import asyncio
from contextlib import suppress
from random import Random

import pytest

from ottla.backup.repository.points import find_point
from ottla.backup.restoring.committed import CommittedRecords
from ottla.client import Producer
from ottla.client.admin import Acl, AclFilter, Operation, PatternType, PermissionType, ResourceType
from ottla.client.runtime.ports import PORTS, current_ports, wall_ms
from tests.backup.site import ADDRESS, Site, on_site
from tests.support.seeded import EFFORT

pytestmark = pytest.mark.integration

_KEEP_MS = 120_000
_YEAR_S = 365 * 86_400
_TOPICS = ("orders", "ward.vitals")
_CLOSING = (("orders", PatternType.LITERAL), ("ward.", PatternType.PREFIXED))


class History:
    """Random events, and what a restore must have after them."""

    def __init__(self, site: Site, random: Random) -> None:
        self._site = site
        self._random = random
        self._written: set[tuple[str, bytes | None]] = set()
        self._is_closed = False
        self._point_times: list[int] = []
        """The true times of the complete restore points since the last damage."""

    async def write(self) -> None:
        async with Producer(**ADDRESS) as producer:
            for topic in () if self._is_closed else _TOPICS:
                value = str(len(self._written)).encode()
                await producer.send(topic, value)
                self._written.add((topic, value))

    async def change_acls(self) -> None:
        name, pattern = self._random.choice(_CLOSING)
        acl = Acl(ResourceType.TOPIC, name, pattern, "User:lab", "*", Operation.READ, PermissionType.ALLOW)
        admin = self._site.admin
        await (admin.delete_acls([AclFilter()]) if self._is_closed else admin.create_acls([acl]))
        self._is_closed = not self._is_closed
        await asyncio.sleep(1)

    async def pause(self) -> None:
        await asyncio.sleep(self._random.uniform(0, 0.5) * _KEEP_MS / 1000)

    async def damage(self) -> None:
        objects = self._site.store.objects
        if paths := sorted(objects.keys() - {"backup.json"}):
            path = self._random.choice(paths)
            objects[path] += b"!"
            if self._random.random() < 0.5:
                del objects[path]
            self._point_times.clear()

    async def back_up(self) -> None:
        await self._run(skew_s=0)

    async def back_up_with_a_wrong_clock(self) -> None:
        await self._run(skew_s=self._random.choice([-_YEAR_S, _YEAR_S]))

    async def _run(self, skew_s: int) -> None:
        ports = current_ports()
        token = PORTS.set(ports._replace(wall_s=lambda: ports.wall_s() + skew_s))
        follows = self._random.random() < 0.5
        began_ms = int(ports.wall_s() * 1000)
        with suppress(TimeoutError):
            await asyncio.wait_for(self._site.back_up(follows=follows, keep_ms=_KEEP_MS), 22)
        PORTS.reset(token)
        await self._check(began_ms, may_lack=self._is_closed or skew_s != 0)

    async def _check(self, began_ms: int, *, may_lack: bool) -> None:
        repository = await self._site.repository()
        for time_ms in self._point_times:
            if time_ms > wall_ms() - _KEEP_MS // 4:
                await find_point(repository, time_ms)
        point = await find_point(repository)
        assert point.point_ms <= wall_ms(), "no restore point is dated in the future"
        if point.restore_point.omissions:
            assert may_lack, point.restore_point.omissions
            return
        records = CommittedRecords(repository, point, _TOPICS)
        await records.find_aborted()
        assert {
            (partition.topic, record.value) async for partition, record in records.read()
        } == self._written
        assert point.point_ms >= began_ms
        self._point_times.append(wall_ms())


@pytest.mark.parametrize("seed", range(1, 6 * EFFORT + 1), ids="seed-{}".format)
def test_a_backup_without_omissions_restores_everything(seed: int) -> None:
    @on_site(
        authorizer_class_name="org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        allow_everyone_if_no_acl_found="true",
    )
    async def live(site: Site) -> None:
        random = Random(seed)
        history = History(site, random)
        events = (history.write, history.change_acls, history.pause, history.damage)
        await history.write()
        for _ in range(7):
            await random.choice(events)()
            await random.choice((history.back_up, history.back_up, history.back_up_with_a_wrong_clock))()

    live()
