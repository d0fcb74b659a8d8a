"""Recognizes the topics of programs by their conventional names. No metadata identifies them."""

import re
from typing import Final

_REPARTITION: Final = "-repartition"
_PROGRAM_STATE: Final = re.compile(
    rf"^_|^mm2-|(-changelog|{_REPARTITION}|-subscription-\w+-topic|\.replay-state|\.internal)$"
    r"|(^|[-._])connect[-._].*(config|offset|status)"
)


def holds_program_state(topic: str) -> bool:
    """Return whether brokers, Streams, Connect or Ottla's services use such a name for their own state."""
    return _PROGRAM_STATE.search(topic) is not None


def is_repartition_topic(topic: str) -> bool:
    """Return whether Streams uses such a name for records that it deletes once it has processed them."""
    return topic.endswith(_REPARTITION)
