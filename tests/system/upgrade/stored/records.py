"""Records in every codec, and a topic's id, settings and start offset."""

from collections.abc import Iterator

from ottla.client import TopicPartition
from tests.system.upgrade.site import Site

_TOPIC = "admissions"


def store_and_check(site: Site) -> Iterator[None]:
    with site.admin() as admin:
        admin.create_topic(_TOPIC, 1, configs={"retention.ms": "31536000000"})
        site.run("write_admissions")
        admin.delete_records({TopicPartition(_TOPIC, 0): 1})
        topic_id = admin.describe_topics([_TOPIC])[0].id
    records = _records(site)
    assert len(records) == 14

    yield

    assert _records(site) == records, "records were lost or changed"
    with site.admin() as admin:
        assert admin.describe_topics([_TOPIC])[0].id == topic_id
        settings = {entry.name: entry.value for entry in admin.describe_configs([_TOPIC])[_TOPIC]}
        assert settings["retention.ms"] == "31536000000"

    site.run("write_admissions")
    assert [record.offset for record in site.records(_TOPIC)] == list(range(1, 30))


def _records(site: Site) -> list[tuple[object, ...]]:
    return [
        (record.offset, record.timestamp, record.key, record.value, record.headers)
        for record in site.records(_TOPIC)
    ]
