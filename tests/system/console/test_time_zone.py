"""Tests that lists and forms use the same time zone. The test browser is set to Madrid time."""

from datetime import UTC, datetime

import pytest
from playwright.sync_api import Page, expect

from ottla.client import TopicPartition
from ottla.client.blocking import Admin, Producer
from ottla.testing import Kafka

pytestmark = pytest.mark.needs("chromium")


@pytest.mark.parametrize(("month", "listed"), [(1, "2025-01-15 19:53"), (7, "2025-07-15 20:53")])
def test_resetting_to_the_displayed_time_of_a_message_redelivers_it(
    page: Page, url: str, kafka: Kafka, month: int, listed: str
) -> None:
    name = kafka.topic(retention_ms=-1)
    with Producer(bootstrap_servers=kafka.bootstrap) as producer:
        for hour in (17, 18, 19, 20):
            producer.send(
                name,
                b"x",
                timestamp_ms=int(datetime(2025, month, 15, hour, 53, tzinfo=UTC).timestamp()) * 1000,
            )
    with Admin(bootstrap_servers=kafka.bootstrap) as admin:
        admin.alter_group_offsets(name, {TopicPartition(name, 0): 4})
    page.goto(f"{url}/topics/{name}/messages/0/1")
    expect(page.locator("time")).to_have_text(f"{listed}:00")

    page.goto(f"{url}/groups/{name}/offsets")
    page.get_by_label("Resume from").select_option("time")
    field = page.get_by_label("Time (Europe/Madrid)")
    field.fill(listed.replace(" ", "T"))
    page.get_by_role("button", name="Preview").click()
    expect(page.locator("#preview")).to_contain_text(f"{listed}:00 Rereads 3")
    expect(field).to_have_value(listed.replace(" ", "T"))


def test_a_time_in_the_repeated_hour_stays_the_same_when_the_search_is_repeated(
    page: Page, url: str, kafka: Kafka
) -> None:
    topic = kafka.topic(retention_ms=-1)
    first, second = (int(datetime(2025, 10, 26, hour, 30, tzinfo=UTC).timestamp()) * 1000 for hour in (0, 1))
    with Producer(bootstrap_servers=kafka.bootstrap) as producer:
        for text, timestamp_ms in (("summer dose", first), ("winter dose", second), ("winter pulse", second)):
            producer.send(topic, text, timestamp_ms=timestamp_ms)

    page.goto(f"{url}/topics/{topic}/messages#since={second}")
    expect(page.locator(".row")).to_have_count(2)
    page.get_by_role("searchbox").press_sequentially("dose\n")
    expect(page.locator(".row > .value")).to_have_text(["winter dose"])
