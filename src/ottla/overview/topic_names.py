"""Recognizes applications' internal topics by naming convention, since no metadata marks them."""

import re
from typing import Final

_REPARTITION: Final = "-repartition"
_STREAMS: Final = re.compile(rf"(-changelog|{_REPARTITION}|-subscription-\w+-topic)$")
_PROGRAM_STATE: Final = re.compile(
    rf"^_|^mm2-|{_STREAMS.pattern}|(\.replay-state|\.internal)$"
    r"|(^|[-._])connect[-._].*(config|offset|status)"
)


def is_internal_state_topic(topic: str) -> bool:
    """Return whether the name looks like a state topic used by brokers, Streams, Connect or Ottla."""
    return _PROGRAM_STATE.search(topic) is not None


def is_streams_topic(topic: str) -> bool:
    """Return whether the name looks like that of a Streams application's internal topic."""
    return _STREAMS.search(topic) is not None


def is_repartition_topic(topic: str) -> bool:
    """Return whether the name looks like a Streams repartition topic.

    Streams deletes the records in such a topic once it has processed them.
    """
    return topic.endswith(_REPARTITION)
