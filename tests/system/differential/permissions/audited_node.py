"""A node with the ACLs from `clients.py`. Its authorizer logs every decision."""

import re
from collections.abc import Callable
from functools import partial

from ottla.protocol.wire.messages.create_acls_request import AclCreation, CreateAclsRequest
from ottla.protocol.wire.messages.describe_quorum_request import DescribeQuorumRequest
from tests.support.waiting import wait_until
from tests.system.differential.permissions.clients import ACLS, STRANGER
from tests.system.differential.recorder import Recorder

SETTINGS = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found": "true",
}
_DECISION = re.compile(
    r"(\w+) Principal = User:ANONYMOUS is (\w+) operation = (\w+) from host = (\S+) on resource = "
    r"(\w+):LITERAL:(.*) for request = (\w+) with resourceRefCount = (\d+) based on rule (\w+)"
)
_OF_UNKNOWN_IDS = ("Topic", "")
"""Kafka also checks permissions for unknown topic ids."""


class AuthorizerLog:
    """The log of a node's authorizer."""

    def __init__(self, read: Callable[[], str]) -> None:
        """`read` returns the whole output of the node."""
        self._read, self._seen = read, 0

    def decisions_for(self, client: str) -> list[str]:
        """Return the decisions for a client since the last call of this method."""
        text = self._read()[self._seen :]
        self._seen += len(text)
        return sorted(
            {
                f"{level}: {operation} {kind} {name} is {answer}, {references} by {rule}"
                for level, answer, operation, host, kind, name, _, references, rule in _DECISION.findall(text)
                if host == client and (kind, name) != _OF_UNKNOWN_IDS
            }
        )


def create_acls(recorder: Recorder) -> None:
    """Create the ACLs of all clients, and wait until they are effective on both listeners."""
    creations = [
        AclCreation(
            resource_type=acl.resource_type,
            resource_name=acl.resource_name,
            resource_pattern_type=acl.pattern_type,
            principal=acl.principal,
            host=acl.host,
            operation=acl.operation,
            permission_type=acl.permission_type,
        )
        for acl in ACLS
    ]
    response = recorder.send("create_acls", 3, CreateAclsRequest(creations=creations))
    assert not any(each.error_code for each in response.results), response
    stranger = recorder.from_address(STRANGER)
    for listener in (stranger, stranger.with_controller()):
        wait_until(partial(_is_refused, listener))
        listener.close()


def _is_refused(recorder: Recorder) -> bool:
    return bool(recorder.send("describe_quorum", 0, DescribeQuorumRequest()).error_code)
