"""Find free ports on this machine."""

from ottla.server.node.system.ports import free_port


def free_ports(count: int) -> list[int]:
    """Return different ports on which no process listens."""
    found: set[int] = set()
    while len(found) < count:
        found.add(free_port())
    return list(found)
