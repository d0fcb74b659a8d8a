"""Formats audit log entries, so that the console and the CLI write the same format."""

import json
from collections.abc import Mapping
from datetime import UTC, datetime

from ottla.client.runtime.ports import wall_ms


def format_audit_line(user: str, address: str, action: str, details: Mapping[str, object]) -> str:
    """Format an entry as one line of JSON. `details` must not contain record contents or secrets."""
    time = datetime.fromtimestamp(wall_ms() / 1000, UTC).isoformat(timespec="milliseconds")
    return json.dumps(
        {"time": time, "user": user, "address": address, "action": action, **details}, default=str
    )
