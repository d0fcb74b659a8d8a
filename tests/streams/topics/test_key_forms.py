"""A join on text keys stops if the keys of its sides have different forms, and only then."""

import json
from collections.abc import Callable, Iterable
from datetime import timedelta
from itertools import permutations
from typing import Any

import pytest

from ottla.streams import App, Topic, TopologyError, TopologyTestDriver
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node

ORDERS = Topic("orders", key=str, value=str)
BEDS = Topic("beds", key=str, value=str)
JOINED = Topic("joined", key=str, value=str)
PLAIN, QUOTED, OBJECT, OTHER_OBJECT = FORMS = ("private-%d", '"private-%d"', '{"id":%d}', '{"bed":%d}')
STOP = r"can't match any key.*PlainConverter.*select_key"
Steps = Callable[[App], Any]


def first(order: str, bed: str | None) -> str:
    return order


def join_streams(app: App) -> Any:
    hour = timedelta(hours=1)
    return app.stream(ORDERS).join(app.stream(BEDS), first, within=hour, grace=hour, late="drop", name="j")


JOINS: dict[str, Steps] = {
    "stream-table": lambda app: app.stream(ORDERS).join(app.table(BEDS), first),
    "left": lambda app: app.stream(ORDERS).left_join(app.table(BEDS), first),
    "stream-stream": join_streams,
    "table-table": lambda app: app.table(ORDERS).join(app.table(BEDS), first),
    "repartitioned": lambda app: (
        app.stream(ORDERS).select_key(lambda order: order, key=str).join(app.table(BEDS), first, name="j")
    ),
    "foreign key": lambda app: app.table(ORDERS).join(app.table(BEDS), first, on=str.strip, name="j"),
    "global": lambda app: app.stream(ORDERS).join(app.global_table(BEDS), first, on=lambda order: order),
}
every_join = pytest.mark.parametrize("steps", JOINS.values(), ids=JOINS)


def keys(form: str, count: int = 3, start: int = 0) -> list[str]:
    return [form % number for number in range(start, start + count)]


def new_app(steps: Steps, **settings: Any) -> App:
    app = App("ward", bootstrap_servers=SERVERS, **settings)
    steps(app)
    return app


def drive(app: App, beds: Iterable[str], orders: Iterable[str]) -> TopologyTestDriver:
    driver = TopologyTestDriver(app)
    for topic, sent in ((BEDS, beds), (ORDERS, orders)):
        for key in sent:
            driver.send(topic, key, key=key)
    return driver


@every_join
@pytest.mark.parametrize("form", FORMS)
def test_sides_with_the_same_form_may_have_no_key_in_common(steps: Steps, form: str) -> None:
    drive(new_app(steps), keys(form, 5), keys(form, 5, start=5))


@every_join
def test_a_side_may_have_some_keys_in_quotes(steps: Steps) -> None:
    drive(new_app(steps), [*keys(QUOTED), "fever"], keys(PLAIN))
    drive(new_app(steps), keys(PLAIN), ['"chest pain"'] * 3 + ["fever", *keys(QUOTED)])


@every_join
def test_the_null_key_of_json_is_not_plain_text(steps: Steps) -> None:
    with pytest.raises(TopologyError, match=STOP):
        drive(new_app(steps), ["null", *keys(QUOTED)], keys(PLAIN))


@every_join
def test_a_key_that_only_starts_like_json_is_plain(steps: Steps) -> None:
    drive(new_app(steps), keys(PLAIN), keys('"bed" %d'))
    drive(new_app(steps), keys(PLAIN), keys("{%d}"))


@every_join
@pytest.mark.parametrize(("beds", "orders"), [*permutations(FORMS[:3], 2), (OBJECT, OTHER_OBJECT)])
def test_sides_without_a_common_form_stop_the_test_driver(steps: Steps, beds: str, orders: str) -> None:
    with pytest.raises(TopologyError, match=STOP) as raised:
        drive(new_app(steps, dead_letter_topic="ward.failed", retry_delays_ms=[]), keys(beds), keys(orders))
    assert "private" not in str(raised.value)


def test_a_processor_may_look_up_keys_of_another_form() -> None:
    class Ignore:
        def __init__(self, context: Any) -> None:
            pass

        def process(self, key: str, value: str) -> None:
            pass

    drive(new_app(lambda app: app.stream(ORDERS).process(Ignore, app.table(BEDS))), keys(OBJECT), keys(PLAIN))


def test_removing_the_quotes_as_the_error_suggests_joins_every_record() -> None:
    def steps(app: App) -> None:
        orders = app.stream(ORDERS).with_key().select_key(lambda key, _: json.loads(key), key=str)
        orders.join(app.table(BEDS), first, name="j").to(JOINED)

    driver = drive(new_app(steps), keys(PLAIN), keys(QUOTED))
    assert [key for key, _ in driver.read(JOINED)] == keys(PLAIN)


async def write(node: SimulatedNode, topic: Topic[str, str], sent: Iterable[str]) -> None:
    for key in sent:
        await node.producer.enqueue(topic, key, key=key)
    await node.producer.flush()


@pytest.mark.integration
@every_join
def test_a_running_application_stops_at_keys_of_another_form(steps: Steps) -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(BEDS.name, ORDERS.name, partitions=3)
        await node.start(new_app(steps))
        await write(node, BEDS, keys(QUOTED))
        await node.settle()
        await write(node, ORDERS, keys(PLAIN, 9))
        with pytest.raises(TopologyError, match=STOP):
            await node.settle()

    with_a_node(check)


@pytest.mark.integration
@every_join
def test_a_side_that_is_quiet_after_a_restart_still_counts(steps: Steps) -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(BEDS.name, ORDERS.name, partitions=3)
        await write(node, BEDS, keys(QUOTED))
        await (await node.start(new_app(steps))).stop()
        await node.start(new_app(steps))
        await write(node, ORDERS, keys(PLAIN, 9))
        with pytest.raises(TopologyError, match=STOP):
            await node.settle()

    with_a_node(check)


@pytest.mark.integration
@pytest.mark.parametrize("forms", [(QUOTED, PLAIN), (PLAIN, QUOTED)])
def test_a_topic_whose_keys_have_changed_their_form_is_joined(forms: tuple[str, str]) -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(BEDS.name, ORDERS.name, JOINED.name)
        await write(node, BEDS, keys(PLAIN))
        for form in forms:
            await write(node, ORDERS, keys(form, 500))
        await node.start(new_app(lambda app: JOINS["stream-table"](app).to(JOINED), max_poll_records=50))
        assert [key for key, _ in await node.read(JOINED)] == keys(PLAIN)

    with_a_node(check)
