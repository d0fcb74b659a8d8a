"""The kinds of client quota, and the entity types that they apply to (KIP-546)."""

from typing import Final

USER: Final = "user"
CLIENT_ID: Final = "client-id"
IP: Final = "ip"

CLIENT_QUOTAS: Final = {
    "producer_byte_rate": ("LONG", 2**63),
    "consumer_byte_rate": ("LONG", 2**63),
    "request_percentage": None,
    "controller_mutation_rate": None,
}
"""The quotas that can be set for users and client ids. Each integer quota maps to its type and maximum
value."""
IP_QUOTAS: Final = {"connection_creation_rate": ("INT", 2**31 - 1)}
"""The quotas that can be set for IP addresses."""
