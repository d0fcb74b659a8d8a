"""Tests that a restore keeps source offsets behind their records, and records behind their schemas.

One broker responds slowly to the backup, so two topics that are read together end at different times.
"""

import asyncio
import json
from itertools import count
from typing import NamedTuple

import pytest

from ottla.backup.copying.topic_contents import contents_of_key
from ottla.backup.repository.manifest import Contents
from ottla.client import Producer
from ottla.sim.pipe import SimPipe
from tests.backup.site import ADDRESS, Site, on_site

COMPACTED = {"cleanup.policy": "compact"}
LIST_OFFSETS = b"\0\2"
OFFSET_KEY = b'["clock",{"clock":0}]'


class Names(NamedTuple):
    offsets: str
    data: str
    schemas: str


NAMES = [
    Names("connect-offsets", "clock-offsets", "_schemas"),
    Names("positions", "schema-changes", "types"),
    Names("schema-connect", "vitals", "offset-registry"),
]


async def create_topics(site: Site, names: Names, slow: str, *, is_data_compacted: bool = False) -> None:
    """Create the topics, with only the topic named by the field `slow` on the slow broker."""
    await site.add_broker()
    site.world.network.slow_routes["backup", "broker"] = 0.5
    for field, name in names._asdict().items():
        configs = COMPACTED if field != "data" or is_data_compacted else {}
        await site.admin.create_topic(name, assignment={0: [2 if field == slow else 1]}, configs=configs)


async def write(names: Names, start: asyncio.Event | None) -> None:
    """Write a schema, a record that uses it and the record's source offset, until cancelled."""
    async with (
        Producer(**ADDRESS, linger_ms=0, transactional_id="registry") as registry,
        Producer(**ADDRESS, linger_ms=0) as producer,
    ):
        if start:
            await start.wait()
        for number in count():
            await asyncio.sleep(0.02)
            schema_key = json.dumps({"keytype": "SCHEMA", "subject": "a", "version": number, "magic": 1})
            async with registry.transaction():
                await registry.send(names.schemas, str(number), key=schema_key)
            await asyncio.sleep(0.02)  # the registry waits until it can read the schema
            await producer.send(names.data, str(number), key=json.dumps({"id": number}))
            await producer.send(names.offsets, str(number), key=OFFSET_KEY)


async def restored_counts(site: Site, names: Names, start: asyncio.Event | None = None) -> list[int]:
    """Back up while writing, restore, and return how far the offsets, the data and the schemas reach."""
    writer = asyncio.create_task(write(names, start))
    await asyncio.sleep(0.5)
    await site.world.loop.on("backup", site.back_up())
    writer.cancel()

    await site.lose_and_restore()
    values = [(await site.values(name)).values() for name in names]
    return [max((int(value) + 1 for value in topic if value.isdigit()), default=0) for topic in values]


@pytest.mark.integration
@pytest.mark.parametrize("is_data_compacted", [False, True])
@pytest.mark.parametrize("slow", ["offsets", "data"])
@pytest.mark.parametrize("names", NAMES, ids="-".join)
def test_a_restore_skips_no_source_record_and_lacks_no_schema_whatever_the_topics_are_called(
    names: Names, slow: str, is_data_compacted: bool
) -> None:
    @on_site()
    async def scenario(site: Site) -> None:
        await create_topics(site, names, slow, is_data_compacted=is_data_compacted)
        offsets, data, schemas = await restored_counts(site, names)
        assert 0 < offsets <= data <= schemas

    scenario()


@pytest.mark.integration
@pytest.mark.parametrize(("slow", "is_data_compacted"), [("offsets", False), ("data", False), ("data", True)])
@pytest.mark.parametrize("reading", range(1, 6))
def test_the_first_offset_and_the_first_schema_may_be_written_during_a_backup(
    slow: str, is_data_compacted: bool, reading: int
) -> None:
    @on_site()
    async def scenario(site: Site) -> None:
        await create_topics(site, NAMES[1], slow, is_data_compacted=is_data_compacted)
        start = asyncio.Event()
        readings = count(1)

        def start_at_reading(pipe: SimPipe, request: bytes) -> None:
            is_to_slow_broker = pipe.host == "backup" and pipe.peer and pipe.peer.host == "broker"
            if is_to_slow_broker and request[4:6] == LIST_OFFSETS and next(readings) == reading:
                start.set()

        site.world.network.on_write = start_at_reading
        offsets, data, schemas = await restored_counts(site, NAMES[1], start)
        assert offsets <= data <= schemas

    scenario()


@on_site()
async def test_a_stray_record_does_not_hide_what_a_topic_contains(site: Site) -> None:
    names = NAMES[1]
    await create_topics(site, names, "offsets")
    async with Producer(**ADDRESS) as producer:
        await producer.send(names.offsets, "stray", key="test")
    assert (await site.back_up()).topics[names.offsets].contents is Contents.DATA

    offsets, data, schemas = await restored_counts(site, names)
    assert 0 < offsets <= data <= schemas


@on_site()
async def test_only_compacted_topics_are_recognized_and_the_manifest_remembers_them(site: Site) -> None:
    await site.admin.create_topic("positions", configs=COMPACTED)
    async with Producer(**ADDRESS) as producer:
        for topic in ("positions", "vitals"):
            await producer.send(topic, "1", key=OFFSET_KEY)
        await site.back_up()
        await producer.send("positions", "stray", key="test")

    topics = (await site.back_up()).topics
    assert topics["positions"].contents is Contents.SOURCE_OFFSETS
    assert topics["vitals"].contents is Contents.DATA


@pytest.mark.parametrize(
    ("key", "contents"),
    [
        (b'["lines",{"file":"a"}]', Contents.SOURCE_OFFSETS),
        (b'["lines",null]', Contents.SOURCE_OFFSETS),
        (rb'["lines",{"file":"\udcf1"}]', Contents.SOURCE_OFFSETS),
        (b'{"schema":null,"payload":["lines",{"file":"a"}]}', Contents.SOURCE_OFFSETS),
        (b'{"keytype":"SCHEMA","subject":"a","version":1,"magic":1}', Contents.SCHEMAS),
        (b'{"keytype":"NOOP","magic":0}', Contents.SCHEMAS),
        (b'{"schema":{"type":"struct"},"payload":{"id":1}}', Contents.DATA),
        (b'{"keytype":"badge"}', Contents.DATA),
        (b'["ward",7]', Contents.DATA),
        (b'["ward",{},{}]', Contents.DATA),
        (b"connector-lines", Contents.DATA),
        (b"\x00\x00\x00\x01\xff", Contents.DATA),
        pytest.param(b"[" * 1_000_000, Contents.DATA, id="deeply nested"),
        (None, Contents.DATA),
    ],
)
def test_a_key_shows_what_its_topic_contains(key: bytes | None, contents: Contents) -> None:
    assert contents_of_key(key) is contents
