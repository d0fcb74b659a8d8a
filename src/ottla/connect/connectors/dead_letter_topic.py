"""The default dead-letter topic for a source whose dead letters must not share its output's permissions."""

import re
from collections.abc import Mapping
from typing import Final

_NAME_LENGTH_MAX: Final = 200
"""Leaves room in a topic's 249 characters for the prefix, and for the state topic's suffix."""


def default_dead_letter_topic(properties: Mapping[str, str]) -> str:
    """Return `dlq.CONNECTOR`.

    A dead letter holds its record as it was before any transformation, and prefixed ACLs are common. So a
    name such as `research.failed` would show patients' names to the readers of an anonymized topic.
    """
    name = re.sub(r"[^A-Za-z0-9._-]", "_", properties.get("name", "").strip())
    return f"dlq.{name[:_NAME_LENGTH_MAX]}"
