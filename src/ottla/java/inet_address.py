"""Formats IP addresses as Java does, because Kafka compares ACL hosts as strings."""


def format_java_address(address: str) -> str:
    """Return an IPv6 address in unabbreviated form, such as `0:0:0:0:0:0:0:1` for `::1`.

    Other addresses are returned unchanged. Raises ValueError.
    """
    if ":" not in address:
        return address

    from ipaddress import IPv6Address

    parsed = IPv6Address(address)
    if parsed.ipv4_mapped is not None:
        return str(parsed.ipv4_mapped)
    groups = [int.from_bytes(parsed.packed[at : at + 2]) for at in range(0, 16, 2)]
    scope = "" if parsed.scope_id is None else f"%{parsed.scope_id}"
    return ":".join(f"{group:x}" for group in groups) + scope
