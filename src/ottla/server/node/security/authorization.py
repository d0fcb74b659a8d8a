"""Builds the configured authorizer."""

import logging

from ottla.server.config.authorizer_keys import allows_without_acls, super_users
from ottla.server.core.security.authorizer import StandardAuthorizer
from ottla.server.node.configuration.node_config import NodeConfig
from ottla.server.runtime.quorum.node_metadata import NodeMetadata

_log = logging.getLogger("org.apache.kafka.metadata.authorizer.StandardAuthorizerData")


def build_authorizer(config: NodeConfig, metadata: NodeMetadata) -> StandardAuthorizer | None:
    """Return an authorizer that tracks the ACLs in `metadata`, or None if authorization is off.

    Raises ConfigException.
    """
    if not config.values.text("authorizer.class.name"):
        return None

    if "controller" in config.roles:
        from ottla.server.node.security.lockout import check_controller

        check_controller(config)

    users = super_users(config.values.given)
    allows = allows_without_acls(config.values.given)
    for user in users:
        if ",User:" in user:
            _log.warning("super.users contains a single user named %s. Separate users with semicolons.", user)
    _log.info(
        "[StandardAuthorizer %d] set super.users=%s, default result=%s",
        config.node_id,
        ",".join(sorted(users)),
        "ALLOWED" if allows else "DENIED",
    )

    authorizer = StandardAuthorizer(users, allows_without_acls=allows, is_loaded=metadata.caught_up.is_set)
    metadata.subscribe(lambda image, delta: authorizer.update(delta.acls()))
    return authorizer
