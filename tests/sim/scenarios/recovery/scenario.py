"""Loses a site, promotes its standbys and hands over the stores, then repeats the process from the new
site."""

import asyncio
from collections import Counter
from collections.abc import Iterable
from random import Random
from typing import Final
from unittest.mock import patch

from ottla.backup.mirror.hand_over import HandOver
from ottla.backup.mirror.stores import keys_of
from ottla.backup.repository.points import find_point, last_manifests
from ottla.backup.restoring.held_points import HeldPoints
from ottla.client import Admin
from ottla.client.connecting.cluster import cluster_of
from ottla.sim.checkers.delivery import DeliveryChecker
from ottla.sim.cluster.fault_injector import FaultInjector
from ottla.sim.cluster.log_start_checker import LogStartChecker
from ottla.sim.cluster.plan import Kind, draw_plan
from ottla.sim.invariants import Invariant, Violation
from tests.sim.scenarios.chain.workload import Chain
from tests.sim.scenarios.outcome import Outcome
from tests.sim.scenarios.recovery import records
from tests.sim.scenarios.recovery.mishaps import Mishaps
from tests.sim.scenarios.recovery.records import BEDS, BILLS, NOTES, Contents, check_exact, secret_of
from tests.sim.scenarios.recovery.second_site import EXCESS_BYTES, KEEP_S, WINDOW_S, Remains, SecondSite
from tests.sim.scenarios.recovery.site import Site
from tests.sim.scenarios.scenario import Options

_LEFT_OUT: Final = (Kind.ROT, Kind.DELETE, Kind.EXPIRE, Kind.CLOCK)
"""The first three remove records on purpose. A wrong clock stops the expiry of series, as it should."""
_SETTLE_S: Final = 8
_ERASED: Final = "erased"
_DELETED: Final = "deleted-before-the-loss"


class RecoveryRun:
    """A chain of transactions runs at each site, while nodes, stores, the backup and the standbys fail."""

    def __init__(self, seed: int, options: Options) -> None:
        self._seed = seed
        self._random = Random(seed)
        self._is_encrypted = seed % 3 == 0  # not always, because it hides records from the check of erasure
        self._seconds = options.seconds
        self._faults = Counter[str]()
        self._key_count = 0
        self._contents = Contents({}, {})
        self._second: SecondSite
        self._remains: Remains

    def run(self) -> Outcome:
        # The backup's object names and nonces are random, and they reach the disks of the standbys.
        with patch("os.urandom", Random(f"urandom {self._seed}").randbytes):
            return self._run()

    def _run(self) -> Outcome:
        site = Site(self._seed, tier={}, is_encrypted=self._is_encrypted)
        site.run(self._found(site))
        for is_last in (False, True):
            moments = self._second.green_moments
            for moment in self._random.sample(moments, min(1, len(moments))):
                drill = self._site_after(moment)
                drill.run(self._promote_as_drill(drill, moment))
            drill = self._site_after(self._remains, brokers=1)
            drill.run(self._restore_as_drill(drill))
            site = self._site_after(self._remains)
            trace = site.run(self._take_over(site, is_last=is_last))
        world = site.world
        return Outcome(
            self._seed, world.loop.time(), self._key_count, self._faults, world.trace.events, trace
        )

    def _site_after(self, remains: Remains, brokers: int = 3) -> Site:
        seed = self._random.randrange(2**31)
        return Site(seed, remains.mirror, remains.time_s, brokers, is_encrypted=self._is_encrypted)

    async def _found(self, site: Site) -> None:
        await site.found()
        async with Admin(**site.members.settings("operator")) as admin:
            await records.create_topics(admin)
            await self._live(site, admin)

    async def _promote_as_drill(self, site: Site, moment: Remains) -> None:
        point = await site.promote(moment, index=0)
        await check_exact(site.members, self._contents, point, self._random)
        await _run_chain(site, await self._resend(site), seconds=0)
        _check_untouched(site)

    async def _restore_as_drill(self, site: Site) -> None:
        point = await find_point(self._second.repository)
        if not point.copy_of(BILLS).has_history:
            raise Violation(Invariant.BOUNDED_RESOURCES, "a restore writes the history to the disks")
        await site.restore(self._second.repository, point)
        await check_exact(site.members, self._contents, point, self._random)
        async with Admin(**site.members.settings("tester")) as admin:
            await admin.delete_topics([BILLS.topic])
        await asyncio.sleep(_SETTLE_S)
        _check_untouched(site)

    async def _take_over(self, site: Site, *, is_last: bool) -> None:
        old = self._second
        point = await site.promote(self._remains, index=-1, compared_with=old.repository)
        async with Admin(**site.members.settings("operator")) as admin:
            handing = HandOver(cluster_of(admin), old.repository, site.tier)
            await handing.check()
            await handing.run()
            await handing.erase()
            _check_erased(_DELETED, [old.store.objects, site.tier.objects])
            await check_exact(site.members, self._contents, point, self._random)
            if not is_last:
                await self._live(site, admin)

    async def _resend(self, site: Site) -> int:
        return await records.resend_lost_keys(site.members, await records.read_contents(site.members))

    async def _live(self, site: Site, admin: Admin) -> None:
        """Run a site with faults, then without faults for longer than `--keep`, and then lose it."""
        members = site.members
        second = self._second = SecondSite(site.world, members, site.tier)
        await records.write_bills(members)
        await asyncio.sleep(self._random.choice([0, _SETTLE_S]))  # the first base may find history
        await second.start()
        await records.write(members, NOTES, [b"a note"])
        for topic in (_ERASED, _DELETED):
            await records.write_secret(members, admin, topic)
        chain = _run_chain(site, self._key_count, self._seconds)
        self._key_count, *_ = await asyncio.gather(
            chain, self._inject_faults(site), second.inject_faults(self._seconds)
        )
        await admin.delete_topics([_ERASED])
        await records.write_bills(members)
        await asyncio.sleep(_SETTLE_S)
        await self._check_calm_days(admin)
        await second.restart_backup(keep_s=100 * KEEP_S)  # no new base shortens the compacted copy now
        await records.write(members, BEDS, [bytes(EXCESS_BYTES // 10)] * 30)
        await asyncio.sleep(_SETTLE_S)
        await self._check_backup()
        await Mishaps(members, second, site.world.random).run()
        self._contents = await records.read_contents(members)
        if problems := second.problems():
            raise Violation(Invariant.LIVENESS, problems[0])
        self._remains = second.remains()

    async def _inject_faults(self, site: Site) -> None:
        members = site.members
        starts = LogStartChecker(members.brokers, [NOTES])
        injector = FaultInjector(
            site.world, members, starts, DeliveryChecker(deleted_below=starts.deleted_below)
        )
        controllers = [machine.host for machine in members.controllers]
        brokers = [machine.host for machine in members.brokers]
        plan = draw_plan(site.world.random, controllers, brokers, flushes=True, seconds=self._seconds)
        await injector.inject_all(fault for fault in plan if fault.kind not in _LEFT_OUT)
        self._faults.update(injected.fault.kind.name.lower() for injected in injector.injected)

    async def _check_calm_days(self, admin: Admin) -> None:
        """Check what several bases cost and erase."""
        second = self._second
        kept_logs = self._logs_of_notes()
        second.mirror.repeats = 0
        await second.damage_both()
        await second.restart_backup()
        await asyncio.sleep(KEEP_S - _SETTLE_S)
        await admin.delete_topics([_DELETED])
        await asyncio.sleep(_SETTLE_S + WINDOW_S)
        if second.mirror.repeats > 1:
            raise Violation(Invariant.BOUNDED_RESOURCES, "intact segments were mirrored again")
        if not self._logs_of_notes() <= kept_logs:
            raise Violation(Invariant.BOUNDED_RESOURCES, f"a standby has downloaded {NOTES} again for a base")
        _check_erased(_ERASED, [second.store.objects, second.mirror.objects, *second.remains().disks])

    def _logs_of_notes(self) -> set[int]:
        logs = HeldPoints(self._second.node(1)).checkpoint().logs.values()
        return {log.id for log in logs if log.partition.topic == NOTES.topic}

    async def _check_backup(self) -> None:
        repository = self._second.repository
        if (size := (await find_point(repository)).copy_of(BEDS).size) > 1.5 * EXCESS_BYTES:
            raise Violation(Invariant.BOUNDED_RESOURCES, f"the copy of one compacted key has {size} bytes")
        async for last in last_manifests(repository):
            listed = {key for copy in (await repository.history(last)).copies for key in keys_of(copy)}
            if missing := listed - self._second.mirror.objects.keys():
                raise Violation(Invariant.COMPLETE_HISTORY, f"a series lists the missing {min(missing)}")


async def _run_chain(site: Site, key_count: int, seconds: float) -> int:
    """Continue the chain after `key_count` keys, check all its levels, and return the new count."""
    chain = Chain(site.members.settings, site.world)
    chain.key_count = key_count
    site.world.loop.call_later(seconds, setattr, chain, "stopping", True)
    await chain.run()
    return chain.key_count


def _check_untouched(drill: Site) -> None:
    if drill.tier.writers:
        raise Violation(Invariant.STORE_OWNER, f"{min(drill.tier.writers)} of a drill has changed the mirror")


def _check_erased(topic: str, places: Iterable[dict[str, bytes]]) -> None:
    for name, content in (item for files in places for item in files.items()):
        if secret_of(topic) in content:
            raise Violation(Invariant.ERASURE, f"{name} still has a record of the topic {topic}")
