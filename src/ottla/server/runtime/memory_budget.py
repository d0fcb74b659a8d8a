"""Divides a node's connection memory into four pools. Each pool's module explains its limit.

The limits are soft: a pool may exceed its share so that requests can still complete. Every client has its own
share of request memory, so that one client can't block the others.
"""

from typing import Final

_MIB: Final = 1024 * 1024
_BUDGET_BYTES: Final = 512 * _MIB
_PART_BYTES: Final = _BUDGET_BYTES // 8

AUTHENTICATION_BYTES_MAX: Final = 2 * _PART_BYTES  # network/authentication_memory.py
RECEIVE_BUFFERS_BYTES_MAX: Final = 2 * _PART_BYTES  # network/receive_buffers.py
CLIENT_REQUESTS_BYTES_MAX: Final = 1 * _PART_BYTES  # network/request_memory.py, for one client
RESPONSES_BYTES_MAX: Final = 3 * _PART_BYTES  # runtime/response_memory.py

_SHARES: Final = (
    AUTHENTICATION_BYTES_MAX,
    RECEIVE_BUFFERS_BYTES_MAX,
    CLIENT_REQUESTS_BYTES_MAX,
    RESPONSES_BYTES_MAX,
)
assert sum(_SHARES) == _BUDGET_BYTES, "the shares add up to the budget"
