"""Validates configuration resource names that are supposed to refer to this node."""

import re

from ottla.protocol.errors import ApiError, ErrorCode

_INTEGER = re.compile(r"[+-]?[0-9]{1,10}")


def check_node_id(resource_name: str, node_id: int, kind: str, mismatch: str) -> None:
    """Raise ApiError unless `resource_name` is this node's id.

    `kind` is what the error message calls the id. `mismatch` is the message to use if the id belongs to
    another node, with placeholders for the expected and the actual id.
    """
    if not _INTEGER.fullmatch(resource_name):
        raise ApiError(ErrorCode.INVALID_REQUEST, f"{kind} must be an integer, but it is: {resource_name}")
    if int(resource_name) != node_id:
        raise ApiError(ErrorCode.INVALID_REQUEST, mismatch.format(node_id, resource_name))
