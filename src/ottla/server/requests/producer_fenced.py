"""The error PRODUCER_FENCED, which older clients do not know (KIP-588)."""

from ottla.protocol.errors import ErrorCode


def replace_producer_fenced(error: ErrorCode, version: int, known_from: int) -> ErrorCode:
    """Return INVALID_PRODUCER_EPOCH for PRODUCER_FENCED if `version` of the API is below `known_from`."""
    if error is ErrorCode.PRODUCER_FENCED and version < known_from:
        return ErrorCode.INVALID_PRODUCER_EPOCH
    return error
