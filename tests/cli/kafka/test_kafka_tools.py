"""Tests that Apache Kafka's tools print the same output against Ottla as against Kafka."""

import pytest

from tests.cli.kafka.record import record_transcript
from tests.cli.kafka.test_golden import FSYNC_DEFAULT, our_nodes
from tests.cli.kafka.transcript import GOLDEN, read_transcript, transcript_text

pytestmark = [pytest.mark.needs("kafka"), pytest.mark.slow]
TRANSCRIPTS = (
    "acls",
    "cluster",
    "configs",
    "console_consumer",
    "console_producer",
    "consumer_groups",
    "delegation_tokens",
    "topics",
    "users",
)
"""Transcripts without random output and without features or APIs that Ottla does not support."""


@pytest.mark.parametrize("transcript", TRANSCRIPTS)
def test_kafka_tools_print_the_same_output_against_ottla(transcript: str) -> None:
    path = GOLDEN / f"{transcript}.txt"
    expected = transcript_text(read_transcript(path))
    expected = expected.replace(FSYNC_DEFAULT.format(2**63 - 1), FSYNC_DEFAULT.format(1))
    assert transcript_text(record_transcript(read_transcript(path), our_nodes)) == expected
