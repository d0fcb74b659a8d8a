"""Writes audit entries for the requests that operators send to a reader.

The brokers see these requests only as ordinary writes.
"""

import getpass
import socket
from typing import Final

import click

from ottla.client.dead_letters.fetching import find_topic
from ottla.client.dead_letters.states import StateRecord, write_states
from ottla.client.runtime.ports import current_ports
from ottla.host.system_calls import user_id
from ottla.overview.audit import format_audit_line
from ottla.overview.findings import NotFound
from ottla.overview.readers import Readers
from ottla.overview.text import Text

audit_option: Final = click.option(
    "--audit-topic",
    envvar="OTTLA_AUDIT_TOPIC",
    metavar="TOPIC",
    help="The topic for the audit entry, such as the console's audit.topic. Default: "
    "OTTLA_AUDIT_TOPIC, or the group's state topic.",
)


async def audit_request(
    readers: Readers, reader: str, audit_topic: str | None, action: str, details: dict[str, object]
) -> None:
    """Write an audit entry for a request that is about to be made.

    Raises:
        NotFound: If the audit topic doesn't exist.
        KafkaError: If the entry can't be written.
    """
    cluster = readers.cluster
    states = readers.state_topic_of(reader)
    topic = audit_topic or states.topic

    account = _account()
    user = cluster.settings.sasl_username or account
    line = format_audit_line(
        user, socket.gethostname(), action, {"consumer": reader, **details, "account": account}
    )
    # The key must be unique, because state topics are compacted.
    key = f"audit {current_ports().entropy.below(2**60):015x}".encode()

    if await find_topic(cluster, topic) is None:
        raise NotFound(Text("There is no topic {name}.", name=topic))
    await write_states(cluster, topic, [StateRecord(topic, key, line.encode())])


def _account() -> str:
    """Return the name of the current operating system user."""
    try:
        return getpass.getuser()
    except (KeyError, OSError):  # a container's user often has no name
        return user_id()
