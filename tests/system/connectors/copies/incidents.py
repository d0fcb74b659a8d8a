"""Incidents on an outbox's database server, and how the operator responds to them."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import AbstractContextManager, asynccontextmanager, contextmanager
from random import Random

from ottla.connect import ConnectError
from tests.support.postgres import Database, Postgres, newest_programs, postgres_server
from tests.support.seeded import must
from tests.system.connectors.copies.outbox import Outbox

Course = Callable[[Outbox, Random], Awaitable[None]]
Incident = Callable[[], AbstractContextManager[tuple[Postgres, Course]]]
"""Provides a server, and the function that takes an outbox on it through the incident."""
_SYNCED = "select 1 from pg_replication_slots where synced and not temporary"


@contextmanager
def promotion() -> Iterator[tuple[Postgres, Course]]:
    async def course(outbox: Outbox, random: Random) -> None:
        await _synchronize_slot(outbox, standby)
        outbox.emit_some()
        async with _running_or_stopped(outbox, random):
            outbox.emit_some()
            primary.fail_over_to(standby)
            outbox.emit_some()
        must(outbox.warning is None, "A promotion causes no warning", outbox.warning)

    folder = newest_programs()
    with postgres_server(folder=folder) as primary, postgres_server(folder=folder) as standby:
        standby.follow(primary)
        yield primary, course


@contextmanager
def lagging_promotion() -> Iterator[tuple[Postgres, Course]]:
    async def course(outbox: Outbox, random: Random) -> None:
        await _synchronize_slot(outbox, standby)
        primary.configure(synchronized_standby_slots="", synchronous_standby_names="")  # the defaults
        standby.stop()
        await _rewrite_history(outbox, random, promote)

    def promote() -> None:
        primary.kill()
        standby.start()
        primary.fail_over_to(standby)

    folder = newest_programs()
    with postgres_server(folder=folder) as primary, postgres_server(folder=folder) as standby:
        standby.follow(primary)
        yield primary, course


@contextmanager
def restore_past_offset() -> Iterator[tuple[Postgres, Course]]:
    async def course(outbox: Outbox, random: Random) -> None:
        snapshot = server.take_disk_snapshot()
        await _rewrite_history(outbox, random, lambda: server.restart_with(snapshot))

    with postgres_server() as server:
        yield server, course


@contextmanager
def healthy_restarts() -> Iterator[tuple[Postgres, Course]]:
    async def course(outbox: Outbox, random: Random) -> None:
        server.kill()  # the stage may have left the offset inside a snapshot or a transaction
        server.start()
        for number, end in enumerate(random.sample([server.stop, server.kill], 2)):
            outbox.keys["slot.retention.ms"] = random.choice(["0", "1800000"])
            outbox.database.execute(f"""
                create table extra{number} (id int primary key);
                alter publication dbz_publication add table extra{number}
            """)
            if random.random() < 0.5:
                outbox.database.execute(f"insert into extra{number} values (1)")
            if random.random() < 0.5:
                outbox.database.execute(f"alter publication dbz_publication drop table extra{number}")
            async with _running_or_stopped(outbox, random):
                await asyncio.to_thread(end)  # a clean shutdown waits for the task's reply
                server.start()
                outbox.emit_some()

    with postgres_server() as server:
        yield server, course


@contextmanager
def restored_database() -> Iterator[tuple[Postgres, Course]]:
    async def course(outbox: Outbox, random: Random) -> None:
        snapshot = server.take_disk_snapshot()
        _fill_wal_segment(outbox.database)
        outbox.emit_some()
        await outbox.run_to_end()
        server.restart_with(snapshot)
        status = await outbox.run_until_failure()
        for _ in range(random.randint(2, 3)):  # the WAL grows past the offset
            outbox.emit_some()
            _fill_wal_segment(outbox.database)
        must(await outbox.run_until_failure() == status, "The task stays failed", status)
        must("keep the slot, and delete the offsets" in status, "The status has the way out", status)
        await outbox.delete_offsets()

    with postgres_server() as server:
        yield server, course


@contextmanager
def small_wal_limit() -> Iterator[tuple[Postgres, Course]]:
    async def course(outbox: Outbox, random: Random) -> None:
        async with outbox.running():
            for _ in range(random.randint(15, 18)):
                await outbox.catch_up()
                outbox.emit("ana")
                _fill_wal_segment(outbox.database)

    with postgres_server() as server:
        server.configure(max_slot_wal_keep_size="192MB")  # 12 segments
        yield server, course


async def _synchronize_slot(outbox: Outbox, standby: Postgres) -> None:
    outbox.keys |= {"slot.failover": "true", "slot.retention.ms": "0"}
    async with outbox.running():
        while not Database(standby.port, "postgres").execute(_SYNCED):
            outbox.database.execute("select pg_log_standby_snapshot()")
            await outbox.catch_up()
    del outbox.keys["slot.retention.ms"]


async def _rewrite_history(outbox: Outbox, random: Random, lose_recent_wal: Callable[[], None]) -> None:
    """Lose WAL that capture has read, and write past the offset before the task reconnects.

    The operator only acts if the task fails, so events that were skipped silently stay missing.
    """
    outbox.database.execute("select pg_logical_emit_message(true, '', repeat('x', 200000))")
    if random.random() < 0.5:
        outbox.emit_some()
    try:
        async with _running_or_stopped(outbox, random):
            lose_recent_wal()
            outbox.emit_some()
            _fill_wal_segment(outbox.database)
            outbox.emit_some()
    except ConnectError as error:
        status = str(error)
        must("keep the slot, and delete the offsets" in status, "The status has the way out", status)
        must(await outbox.run_until_failure() == status, "The task stays failed", status)
        await outbox.delete_offsets()


@asynccontextmanager
async def _running_or_stopped(outbox: Outbox, random: Random) -> AsyncIterator[None]:
    """Let capture catch up before and after the block. During the block, it may be stopped."""
    if random.random() < 0.5:
        async with outbox.running():
            await outbox.catch_up()
            yield
    else:
        await outbox.run_to_end()
        yield
        await outbox.run_to_end()


def _fill_wal_segment(database: Database) -> None:
    database.execute("select pg_logical_emit_message(true, '', ''), pg_switch_wal()")
    database.execute("checkpoint")
