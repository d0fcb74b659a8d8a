"""Tests for the open transactions page."""

import re

from ottla.client.blocking import Producer
from ottla.testing import Kafka
from tests.support.console import Visitor


def test_a_transaction_that_began_after_the_page_was_shown_is_not_aborted(
    visitor: Visitor, kafka: Kafka
) -> None:
    topic = kafka.topic()
    with Producer(bootstrap_servers=kafka.bootstrap, transactional_id=topic) as producer:
        with producer.transaction():
            producer.send(topic, b"shown")
            (started,) = re.findall(r'"started": (\d+)', visitor.get("/transactions", q=topic).html)
        assert "has ended" in visitor.post("/transactions/abort", id=topic, started=started).text
        with producer.transaction():
            producer.send(topic, b"later")
            assert "has ended" in visitor.post("/transactions/abort", id=topic, started=started).text
