"""Resolves paths that may contain the wildcards `*`, `?` and `{a,b}`, and backslash escapes."""

import re
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from ottla.cli.kafka.metadata_shell.image_tree import Node


class Entry(NamedTuple):
    """A file or directory, together with its path."""

    path: tuple[str, ...]
    node: Node

    @property
    def name(self) -> str:
        return self.path[-1] if self.path else "/"

    @property
    def absolute(self) -> str:
        return "/" + "/".join(self.path)


def find_entries(root: Node, directory: str, path: str) -> list[Entry]:
    """Return the entries that match `path`, in sorted order. A relative path starts at `directory`."""
    absolute = path if path.startswith("/") else f"{directory}/{path}"
    return list(_matching(Entry((), root), components(absolute)))


def components(path: str) -> list[str]:
    """Split a path into its components, resolving `.` and `..`."""
    names: list[str] = []
    for name in path.split("/"):
        if name == "..":
            del names[-1:]
        elif name not in ("", "."):
            names.append(name)
    return names


def _matching(place: Entry, globs: Sequence[str]) -> Iterator[Entry]:
    if not globs:
        yield place
        return
    if isinstance(place.node, str):
        return

    entries = place.node()
    pattern = _pattern(globs[0])
    names = [globs[0]] if pattern is None else [name for name in sorted(entries) if pattern.fullmatch(name)]
    for name in names:
        if name in entries:
            yield from _matching(Entry((*place.path, name), entries[name]), globs[1:])


def _pattern(glob: str) -> "re.Pattern[str] | None":
    """Convert a glob to a regular expression.

    Return None if the glob has no wildcards, or if it has an unclosed brace.
    """
    parts = []
    depth = 0
    has_wildcard = False
    chars = iter(glob)
    for char in chars:
        if char == "\\":
            parts.append(re.escape(next(chars, char)))
        elif char == "{":
            depth = depth + 1
            has_wildcard = True
            parts.append("(?:")
        elif char == "}" and depth:
            depth -= 1
            parts.append(")")
        elif char == "," and depth:
            parts.append("|")
        else:
            has_wildcard = has_wildcard or char in "*?"
            parts.append({"*": ".*", "?": "."}.get(char) or re.escape(char))
        if depth > 1:
            return None

    return re.compile("".join(parts)) if has_wildcard and not depth else None
