"""Settings for Kafka's authorizer.

Kafka's broker configuration does not define these settings, so Kafka hides their values like those of any
unknown setting. Ottla shows them, so that tools can warn about creating a super user. Altering them has no
effect.
"""

from collections.abc import Mapping
from typing import Final

from ottla.config.config_exception import ConfigException
from ottla.server.config.kafka_definitions import Row

STANDARD_AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
"""The only supported value of `authorizer.class.name`."""
_SUPER_USERS = "super.users"
_ALLOW = "allow.everyone.if.no.acl.found"
ROWS: Final[tuple[Row, ...]] = (
    (_SUPER_USERS, "STRING", None, "HIGH", None, "read-only"),
    (_ALLOW, "BOOLEAN", "false", "HIGH", None, "read-only"),
)


def super_users(given: Mapping[str, str]) -> frozenset[str]:
    """Return the principals in `super.users`, such as `User:admin`. Raises ConfigException."""
    principals = frozenset(filter(None, (name.strip() for name in given.get(_SUPER_USERS, "").split(";"))))
    for principal in sorted(principals):
        if ":" not in principal:
            raise ConfigException(
                f"Invalid {_SUPER_USERS}: expected a string in format principalType:principalName but got "
                f"{principal}"
            )

    return principals


def allows_without_acls(given: Mapping[str, str]) -> bool:
    """Return whether every principal may use a resource that has no ACLs."""
    return given.get(_ALLOW, "").strip().lower() == "true"
