"""Tests for the topic pages."""

import re
import time

import pytest

from ottla.client import TopicPartition
from ottla.client.blocking import Admin, Producer
from ottla.testing import Kafka, broker
from tests.console.conftest import Audit
from tests.support.console import Visitor, console
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration


def test_the_topic_page_shows_the_message_count(visitor: Visitor, kafka: Kafka) -> None:
    topic = kafka.topic(2)
    kafka.produce(topic, b"1", b"2", b"3")
    assert "Messages 3 Partitions 2 Replicas 1" in visitor.get(f"/topics/{topic}").text


def test_a_setting_shows_its_source_and_a_readable_value(visitor: Visitor, kafka: Kafka) -> None:
    shown = visitor.get(f"/topics/{kafka.topic(retention_ms=3 * 86_400_000)}/settings")
    assert "retention.ms 259200000 (3 d) this topic" in shown.text


def test_viewing_an_unknown_topic_does_not_create_it(visitor: Visitor) -> None:
    assert [visitor.get(f"/topics/missing{tab}").status for tab in ("", "/settings", "")] == [404] * 3


def test_deleting_a_topic_requires_typing_its_name(visitor: Visitor, kafka: Kafka) -> None:
    topic = kafka.topic()
    assert visitor.post(f"/topics/{topic}/delete", name="yes").status == 400
    assert visitor.get(f"/topics/{topic}").status == 200


@pytest.mark.parametrize(
    "form",
    [
        {"partitions": "0"},
        {"partitions": "x"},
        {"partitions": 2**31},
        {"replicas": 2**15},
        {"configs": "retention.ms"},
    ],
)
def test_an_invalid_topic_is_rejected(visitor: Visitor, form: dict[str, object]) -> None:
    assert visitor.post("/topics", name="invalid", **form).status == 400


def test_a_failed_change_is_in_the_audit_trail_with_its_error(
    visitor: Visitor, kafka: Kafka, audit: Audit
) -> None:
    visitor.post("/topics", name=kafka.topic())
    assert [(each["action"], each.get("error")) for each in audit()] == [
        ("topic.create", None),
        ("topic.create", "TOPIC_ALREADY_EXISTS"),
    ]


def test_resetting_a_setting_requires_confirmation(visitor: Visitor, kafka: Kafka) -> None:
    page = visitor.get(f"/topics/{kafka.topic(retention_ms=-1)}/settings").html
    assert "<form" not in page.partition("<tbody>")[2].partition("</tbody>")[0]


def test_the_settings_say_what_an_unchosen_week_deletes(visitor: Visitor, kafka: Kafka) -> None:
    assert "larger than 1 GiB" in visitor.get(f"/topics/{kafka.topic()}/settings").text
    assert (
        "No retention time is set" not in visitor.get(f"/topics/{kafka.topic(retention_ms=-1)}/settings").text
    )


def test_a_retention_preview_counts_the_messages_that_would_be_deleted(
    visitor: Visitor, kafka: Kafka
) -> None:
    topic = kafka.topic()
    kafka.produce(topic, b"1", b"2")
    shown = visitor.get(f"/topics/{topic}/settings/preview", key="retention.bytes", value="1 B")
    assert "About 2 of 2 records exceed the retention limits." in shown.text
    assert "About 2 can stay" in shown.text


def test_a_retention_preview_does_not_promise_to_delete_part_of_a_segment(
    visitor: Visitor, kafka: Kafka
) -> None:
    topic = kafka.topic()
    with Producer(bootstrap_servers=kafka.bootstrap) as producer:
        for timestamp_ms in (1, 2, None):
            producer.send(topic, b"1", timestamp_ms=timestamp_ms)
    text = visitor.get(f"/topics/{topic}/settings/preview", key="retention.ms", value="1 h").text
    assert "About 2 of 3 records exceed" in text
    assert "About 2 can stay" in text
    assert "within 7 d." in text
    assert "next retention check" not in text


@pytest.mark.parametrize(
    ("key", "value", "unit"), [("retention.ms", "1000", "ms"), ("retention.bytes", "2000000", "B")]
)
def test_retention_deletes_at_least_what_the_preview_promises(key: str, value: str, unit: str) -> None:
    later_ms = int(time.time() + 1_800) * 1000
    with (
        broker(log_initial_task_delay_ms=0, log_retention_check_interval_ms=100) as kafka,
        Admin(bootstrap_servers=kafka.bootstrap) as admin,
        console(kafka.bootstrap) as visitor,
    ):
        topic = kafka.topic(segment_bytes=2**20, retention_ms=-1)
        with Producer(
            bootstrap_servers=kafka.bootstrap, compression_type="none", batch_size=10_000
        ) as producer:
            for number in range(3_000):
                producer.send(topic, bytes(2_000), timestamp_ms=1 if number < 2_000 else later_ms)

        text = visitor.get(f"/topics/{topic}/settings/preview", key=key, value=f"{value} {unit}").text
        counted, promised = (
            int(number.replace(",", "")) for number in re.findall(r"bout ([\d,]+)", text)[:2]
        )
        assert 1_000 < promised < counted < 2_100

        def deleted() -> int:
            [start] = admin.find_offsets({TopicPartition(topic, 0): -2}).complete().values()
            return start.offset

        admin.alter_configs(topic, {key: value})
        wait_until(lambda: deleted() >= promised)
        assert deleted() <= counted


def test_a_retention_preview_says_that_imported_records_stay_longer(visitor: Visitor, kafka: Kafka) -> None:
    topic = kafka.topic()
    with Producer(bootstrap_servers=kafka.bootstrap) as producer:
        producer.send(topic, b"1", timestamp_ms=1)
    shown = visitor.get(f"/topics/{topic}/settings/preview", key="retention.ms", value="60000")
    assert "imported with old timestamps first stay for retention.ms" in shown.text


def test_a_deletion_preview_counts_the_messages_that_would_be_deleted(visitor: Visitor, kafka: Kafka) -> None:
    topic = kafka.topic()
    kafka.produce(topic, b"1", b"2")
    assert "2 records are deleted" in visitor.get(f"/topics/{topic}/settings/delete").text


def test_the_preview_for_adding_partitions_warns_that_keys_move(visitor: Visitor, kafka: Kafka) -> None:
    shown = visitor.get(f"/topics/{kafka.topic(2)}/settings/partitions", partitions="5")
    assert "from 2 to 5. Moves keys" in shown.text


def test_a_setting_that_has_changed_since_its_preview_is_not_overwritten(
    visitor: Visitor, kafka: Kafka
) -> None:
    path = f"/topics/{kafka.topic(retention_ms=2_000_000)}/settings"
    preview = visitor.get(f"{path}/preview", key="retention.ms", value="1 h")
    form = dict(re.findall('name="(key|value|old)" value="(.*?)"', preview.html))
    assert visitor.post(path, **form | {"value": "365 d"}).status == 303

    refused = visitor.post(path, **form)
    assert refused.status == 409
    assert "has changed since the preview" in refused.text


def test_emptying_keeps_the_messages_that_arrive_after_the_preview(visitor: Visitor, kafka: Kafka) -> None:
    topic = kafka.topic()
    kafka.produce(topic, b"1", b"2")
    [ends] = re.findall('name="ends" value="(.*?)"', visitor.get(f"/topics/{topic}/settings/empty").html)
    kafka.produce(topic, b"later")
    assert visitor.post(f"/topics/{topic}/settings/empty", name=topic, ends=ends).status == 303
    assert [record.value for record in kafka.read(topic)] == [b"later"]


def test_a_compacted_topic_explains_why_it_cannot_be_emptied(visitor: Visitor, kafka: Kafka) -> None:
    shown = visitor.get(f"/topics/{kafka.topic(cleanup_policy='compact')}/settings/empty")
    assert "only if its cleanup.policy includes delete" in shown.text


def test_the_broker_page_shows_the_topic_defaults(visitor: Visitor) -> None:
    assert "log.retention.hours 168 default" in visitor.get("/brokers/1", q="retention").text


@pytest.mark.parametrize(
    ("language", "description"),
    [
        ("en", "How long segments are kept before they are deleted"),
        ("es", "Edad a la que se borran los segmentos"),
    ],
)
def test_a_setting_shows_its_description(
    language: str, description: str, kafka: Kafka, visitor: Visitor
) -> None:
    text = visitor.get(f"/topics/{kafka.topic()}/settings", {"Accept-Language": language}).text
    assert description in text
    assert "`" not in text


def test_the_list_hides_internal_application_topics(visitor: Visitor) -> None:
    name = "billing-totals-changelog"
    visitor.post("/topics", name=name)
    assert name in visitor.get("/topics", q="billing", internal="on").text
    assert name not in visitor.get("/topics", q="billing").text
