"""Maps a suggested command to the console page that shows the same information."""

from collections.abc import Sequence


def page_of(command: Sequence[str], bootstrap: str) -> tuple[str, ...] | None:
    """Return the page's path segments, or None if the command has no equivalent page."""
    match [word for word in command if word not in ("--bootstrap-server", bootstrap, "--")]:
        case ["status"] | ["status", "--watch"]:
            return ()
        case ["status", "group", name] | ["groups", name, "--watch"]:
            return "groups", name
        case ["status", "topic", name]:
            return "topics", name, "why"
        case ["topics" | "groups" | "dead-letters" | "transactions" as section]:
            return (section,)
        case ["topics" | "groups" | "dead-letters" as section, name] if not name.startswith("--"):
            return section, name
        case ["connect", "show", name]:
            return "connectors", name
        case [_, "--describe", "--members", "--group", name]:
            return "groups", name, "members"
    return None
