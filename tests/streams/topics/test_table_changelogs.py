"""Tests that a table doesn't depend on its topic's retention."""

from ottla.client import Producer, TopicPartition
from ottla.client.administering.offsets import delete_before
from ottla.client.connecting.cluster import cluster_of
from ottla.streams import App, Topic
from tests.client.running import run
from tests.streams.runtime.test_running import WordCount

BEDS = Topic("beds", key=str, value=int)


def test_a_restored_table_keeps_keys_whose_records_have_expired(ottla_servers: str) -> None:
    async def work() -> None:
        words = WordCount(ottla_servers)
        await words.create_input(partitions=1)
        topic = Topic(words.lines.name, key=str, value=int)
        app = App(words.id, bootstrap_servers=ottla_servers, state_store="memory")
        beds = app.table(topic, name="beds")
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            async with app:
                await app.query_after(beds, await producer.send(topic, 12, key="ana"))
            await delete_before(cluster_of(producer), {TopicPartition(topic.name, 0): 1})
        async with app:
            assert app.query(beds) == {"ana": 12}

    run(work)


def test_an_unnamed_table_keeps_its_changelog_when_steps_are_added_before_it() -> None:
    def changelogs(*, has_filter: bool) -> list[str]:
        app = App("ward")
        pulses = app.stream(Topic("pulses", key=str, value=int))
        (pulses.filter(bool) if has_filter else pulses).join(app.table(BEDS), max)
        return [app.topology.changelog(name) for name in app.topology.stores]

    assert changelogs(has_filter=True) == changelogs(has_filter=False) == ["ward-beds-STATE-STORE-changelog"]


def test_a_table_accepts_a_600_byte_key(ottla_servers: str) -> None:
    async def work() -> None:
        words, key = WordCount(ottla_servers), "k" * 600
        topic = Topic(words.lines.name, key=str, value=int)
        app = App(words.id, bootstrap_servers=ottla_servers)
        beds = app.table(topic, name="beds")
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            written = await producer.send(topic, 12, key=key)
        async with app:
            assert await app.query_after(beds, written) == {key: 12}

    run(work)
