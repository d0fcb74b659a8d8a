"""Rejects settings that would make a node deny access to the other nodes in its cluster.

Such a node would start normally, because the others still accept it. The problem would only appear once it
became a leader, by which time a rolling change could have reached every node. A node only knows its own
principal, so the checks assume that its peers use the same one.
"""

import asyncio
from contextlib import suppress

from ottla.config.config_exception import ConfigException
from ottla.net.tls.settings import TlsSettings
from ottla.net.tls.stores import read_key_pair
from ottla.protocol.authorization import ANONYMOUS, CLUSTER, Operation, Principal, Session
from ottla.server.config.authorizer_keys import super_users
from ottla.server.config.listener_values import listener_values, login_module
from ottla.server.config.listeners import inter_broker_listener
from ottla.server.core.security.authorizer import StandardAuthorizer
from ottla.server.core.security.sasl.mechanism import AuthenticationError
from ottla.server.node.configuration.node_config import NodeConfig
from ottla.server.runtime.quorum.node_metadata import NodeMetadata


def check_controller(config: NodeConfig) -> None:
    """Raise ConfigException unless controllers are allowed to elect a leader before ACLs are loaded."""
    if len(config.voters or config.bootstrap_servers) > 1:
        listener = config.controller_listener_name.upper()
        if principal := _ordinary_principal(config, listener, "sasl.mechanism.controller.protocol"):
            raise _lockout(principal, listener)


async def check_broker(config: NodeConfig, metadata: NodeMetadata, authorizer: StandardAuthorizer) -> None:
    """Raise ConfigException if the broker would deny access to the followers of its partitions."""
    listener = inter_broker_listener(config.values, config.protocols)
    if (principal := _ordinary_principal(config, listener, "sasl.mechanism.inter.broker.protocol")) is None:
        return

    with suppress(TimeoutError):  # registration will report that no controller is responding
        timeout_s = config.values.number("initial.broker.registration.timeout.ms") / 1000
        async with asyncio.timeout(timeout_s):
            await metadata.caught_up.wait()

        image = metadata.image
        has_followers = any(
            config.node_id in partition.replicas and len(partition.replicas) > 1
            for topic in image.topics.sorted_by_name()
            for _, partition in topic.sorted_partitions()
        )

        hosts = {"*", *(acl.host for _, acl in image.acls.sorted_items())}
        sessions = (Session(principal, host) for host in hosts)
        if has_followers and not any(
            authorizer.authorize(session, Operation.CLUSTER_ACTION, CLUSTER) for session in sessions
        ):
            raise _lockout(principal, listener)


def _ordinary_principal(config: NodeConfig, listener: str, mechanism_key: str) -> Principal | None:
    """Return the principal that this node has on its own listener.

    Return None if the principal is a super user or can't be determined.
    """
    values = listener_values(config.values, listener)
    protocol = config.protocols[listener]
    principal = ANONYMOUS

    if protocol.has_sasl:
        username = login_module(config.values.text(mechanism_key), listener, values).options.get("username")
        if username is None:  # OAuth or Kerberos
            return None
        principal = Principal("User", username)
    elif protocol.is_encrypted:
        principal = _principal_of_certificate(
            TlsSettings.read(values.value), values.text("ssl.principal.mapping.rules")
        )

    return None if str(principal) in super_users(config.values.given) else principal


def _principal_of_certificate(settings: TlsSettings, rules: str) -> Principal:
    from ottla.net.tls.identity import identity_of  # lazy, to speed up startup without TLS
    from ottla.server.core.security.principal_mapping import PrincipalMapping

    if settings.client_auth == "none" or (key_pair := read_key_pair(settings)) is None:
        return ANONYMOUS
    try:
        return Principal("User", PrincipalMapping(rules).user(identity_of(key_pair).subject))
    except AuthenticationError as error:
        raise ConfigException(f"ssl.principal.mapping.rules would lock out the nodes. {error}") from None


def _lockout(principal: Principal, listener: str) -> ConfigException:
    return ConfigException(
        f"This node would lock out the other nodes: on the listener {listener}, it is {principal}, which is "
        "not in super.users. Add every node's principal to that setting, separated by semicolons, or correct "
        "the listener's authentication."
    )
