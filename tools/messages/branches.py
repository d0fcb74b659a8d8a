"""Generates version-dependent code, with one branch for each range of versions that share the same code."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass

from tools.messages.versions import Versions

Lines = tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Branch:
    """Lines of code for a range of versions."""

    versions: Versions
    lines: Lines


def by_version(known: Versions, render: Callable[[int], Iterable[str]]) -> list[Branch]:
    """Call `render` for each known version, and return the branches, newest version first."""
    branches: list[Branch] = []
    for version in reversed(list(known)):
        lines = tuple(render(version))
        if branches and branches[-1].lines == lines:
            branches[-1] = Branch(Versions(version, branches[-1].versions.high), lines)
        else:
            branches.append(Branch(Versions(version, version), lines))
    return branches


def merge(parts: Iterable[list[Branch]]) -> list[list[Branch]]:
    """Merge parts that branch at the same versions into one `if`, with unconditional lines between them."""
    merged: list[list[Branch]] = []
    for part in parts:
        if len(merged) > 1 and len(merged[-1]) == 1 and _ranges(merged[-2]) == _ranges(part):
            between = merged.pop()[0].lines
            merged[-1] = [_joined(branch, between) for branch in merged[-1]]
        if merged and _ranges(merged[-1]) == _ranges(part):
            pairs = zip(merged[-1], part, strict=True)
            merged[-1] = [_joined(old, new.lines) for old, new in pairs]
        else:
            merged.append(part)
    return merged


def _ranges(part: list[Branch]) -> list[Versions]:
    return [branch.versions for branch in part]


def _joined(branch: Branch, lines: Lines) -> Branch:
    return Branch(branch.versions, branch.lines + lines)


def code(branches: list[Branch]) -> list[str]:
    """Return the branches as one `if` statement, newest versions first, without empty branches."""
    if len(branches) == 1:
        return list(branches[0].lines)

    lines: list[str] = []
    for index, branch in enumerate(branches):
        if branch.lines:
            condition = _condition(branches, index)
            lines.extend(_arm(condition, branch.lines, is_first=not lines))
    return lines


def _arm(condition: str | None, lines: Lines, *, is_first: bool) -> list[str]:
    if condition:
        return [f"{'if' if is_first else 'elif'} {condition}:", *indent(lines)]
    if len(lines) == 2 and lines[0].startswith("if "):
        return [f"el{lines[0]}", lines[1]]
    return ["else:", *indent(lines)]


def _condition(branches: list[Branch], index: int) -> str | None:
    """Return a branch's condition, assuming that it follows the newer branches. None means `else`."""
    versions = branches[index].versions
    newer_are_excluded = all(branch.lines for branch in branches[:index])
    is_last = index == len(branches) - 1

    if newer_are_excluded:
        return None if is_last else f"version >= {versions.low}"
    if versions.low == versions.high and not is_last:
        return f"version == {versions.low}"
    return f"version <= {versions.high}" if is_last else f"{versions.low} <= version <= {versions.high}"


def indent(lines: Iterable[str], levels: int = 1) -> list[str]:
    return [f"{'    ' * levels}{line}" if line else "" for line in lines]
