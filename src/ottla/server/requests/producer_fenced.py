"""Translates the PRODUCER_FENCED error for older clients, which don't recognize it (KIP-588)."""

from ottla.protocol.errors import ErrorCode


def replace_producer_fenced(error: ErrorCode, version: int, known_from: int) -> ErrorCode:
    """Replace PRODUCER_FENCED with INVALID_PRODUCER_EPOCH in API versions below `known_from`."""
    if error is ErrorCode.PRODUCER_FENCED and version < known_from:
        return ErrorCode.INVALID_PRODUCER_EPOCH
    return error
