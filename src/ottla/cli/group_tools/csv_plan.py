"""Reads and writes offset reset plans in the CSV format `[group,]topic,partition,offset`."""

import csv
import io
from collections.abc import Mapping

from ottla.cli.clients.files import UnreadableFile, read_text
from ottla.cli.java.exceptions import JavaException
from ottla.cli.java.number import LONG, number
from ottla.protocol.ids import TopicPartition

Plan = dict[str, dict[TopicPartition, int]]
"""The new offset for each partition, by group."""
_ADVICE = "--from-file needs a plan created by --reset-offsets with --export."


def format_plan(plan: Mapping[str, Mapping[TopicPartition, int]], *, with_group: bool) -> str:
    out = io.StringIO()
    writer = csv.writer(out, lineterminator="\n")
    for group, offsets in plan.items():
        for topic_partition, offset in offsets.items():
            row = (topic_partition.topic, topic_partition.partition, offset)
            writer.writerow((group, *row) if with_group else row)
    return out.getvalue()


def read_plan(path: str, group: str | None) -> Plan:
    """Read a plan from a file, assigning any rows that don't name a group to `group`.

    Raises JavaException if the file is unreadable or invalid.
    """
    try:
        text = read_text(path)
    except UnreadableFile as error:
        raise JavaException(f"{error.sentence} {_ADVICE}") from error

    plan: Plan = {}
    for row in csv.reader(io.StringIO(text)):
        if not "".join(row).strip():  # a spreadsheet writes an empty row as commas
            continue

        owner, fields = (group, row) if group is not None and len(row) == 3 else (row[0], row[1:])
        try:
            topic, partition, offset = fields
            name = TopicPartition(topic.strip(), number(partition.strip()))
            plan.setdefault(owner, {})[name] = number(offset.strip(), LONG)
        except (JavaException, ValueError):
            raise JavaException(
                f"Invalid line in the reset plan: {','.join(row)}. Write TOPIC,PARTITION,OFFSET, or "
                "GROUP,TOPIC,PARTITION,OFFSET if the command names several groups."
            ) from None

    if not plan:
        raise JavaException(f"The reset plan {path} is empty. {_ADVICE}")
    return plan
