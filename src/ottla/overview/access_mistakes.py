"""Detects users that could never log in, and ACLs that would not match what their author meant.

Brokers accept both, so the commands and the console check them first. Otherwise, an administrator could end
up relying on a DENY that protects nothing.
"""

from ipaddress import ip_interface

from ottla.java.inet_address import format_java_address
from ottla.overview.text import Text
from ottla.protocol.acls import (
    ALL_OPERATIONS,
    OPERATION_NAMES,
    SUPPORTED_OPERATIONS,
    WILDCARD,
    Acl,
    PatternType,
)
from ottla.protocol.authorization import ResourceType
from ottla.protocol.topics import topic_name_error


def user_name_mistake(name: str) -> Text | None:
    """Explain why a new SCRAM user can't have this name, or return None if it can."""
    if name == WILDCARD or name.startswith("User:"):
        return Text("Enter a plain name such as ana, not a principal such as User:ana.")
    if not (name.isascii() and name.isprintable()):
        return Text(
            "This user could never log in, because SCRAM names are ASCII. Use a name without accents or "
            "invisible characters."
        )
    return None


def operation_mistake(acl: Acl) -> Text | None:
    """Explain why an ACL's operation doesn't apply to its resource, or return None if it does."""
    kind = ResourceType(acl.resource_type)
    if acl.operation in (supported := {ALL_OPERATIONS, *SUPPORTED_OPERATIONS[kind]}):
        return None
    names = ", ".join(OPERATION_NAMES[code].lower() for code in sorted(supported))
    return Text("A {kind} only supports the operations {names}.", kind=kind.name.lower(), names=names)


def host_mistake(acl: Acl) -> Text | None:
    """Explain why an ACL's host would match no client or too many, or return None if it is right."""
    if acl.host == WILDCARD:
        return None
    try:
        host = ip_interface(acl.host)
    except ValueError:
        return Text("The host must be an IP address, a network or an asterisk. Host names never match.")

    if host.packed != host.network.network_address.packed:
        return Text(
            "This means the whole network {network}. Enter that, or one address.", network=host.network
        )
    if "/" not in acl.host and (address := format_java_address(acl.host)) != acl.host:
        return Text("Brokers compare addresses as text. Write this one as {address}.", address=address)
    return None


def name_mistake(acl: Acl) -> Text | None:
    """Explain why an ACL's principal or resource name is wrong, or return None if both are plausible.

    Kafka takes names literally, even if they look like patterns or lists.
    """
    kind, _, user = acl.principal.partition(":")
    if (kind != "User" and kind.lower() == "user") or not (user == WILDCARD or _is_one_name(user)):
        return Text(
            "Invalid principal {name}. Use one full name, such as ana or User:ana, or * for everyone.",
            name=repr(acl.principal),
        )

    name = acl.resource_name
    if (name, acl.pattern_type) == (WILDCARD, PatternType.LITERAL):
        return None
    if WILDCARD in name:
        return Text(
            "Invalid resource name {name}. A * works only on its own. "
            "To match the start of a name, use a prefix.",
            name=repr(name),
        )
    if _is_list(name):
        return Text("Invalid resource name {name}. Each resource needs its own ACL.", name=repr(name))
    if acl.resource_type == ResourceType.TOPIC and topic_name_error(name):
        return Text("Invalid resource name {name}. No topic can have this name.", name=repr(name))
    return None


def _is_one_name(user: str) -> bool:
    if not user or user != user.strip() or user.startswith("User:") or user.endswith(WILDCARD):
        return False
    is_certificate = "=" in user  # such as CN=*.ward.example,O=Hospital
    return is_certificate or not any(char in user for char in "*,;")


def _is_list(name: str) -> bool:
    """Return whether a name has commas, unless it is a certificate's, such as `CN=ana,O=Hospital`."""
    return "," in name and "=" not in name
