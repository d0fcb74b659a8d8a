"""Wraps long lines of generated code the way ruff would."""

LINE_MAX = 110


def wrapped(line: str) -> list[str]:
    """Split a line into several if it is too long. Only assignments can be split."""
    target, sign, value = line.strip().partition(" = " if " = " in line else " += ")
    if len(line) <= LINE_MAX or not sign or target.startswith(("if ", "elif ")):
        return [line]

    indent = line[: len(line) - len(line.lstrip())]
    opening, parts, closing = _broken(target, sign, value)
    return [indent + opening, *(f"{indent}    {part}" for part in parts), indent + closing]


def _broken(target: str, sign: str, value: str) -> tuple[str, list[str], str]:
    if "source.unpack(" in value:
        return "(", _one_per_line(target), f"){sign}{value}"
    if ".pack(" in value:
        call, _, arguments = value.removesuffix(")").partition("(")
        return f"{target}{sign}{call}(", _one_per_line(arguments), ")"
    if value[0] == "[" and value[-1] == "]":
        return f"{target}{sign}[", [value[1:-1]], "]"
    return f"{target}{sign}(", _choice(value), ")"


def _one_per_line(names: str) -> list[str]:
    return [f"{name}," for name in names.split(", ")]


def _choice(value: str) -> list[str]:
    """Split a conditional expression into three lines."""
    if " is None else " not in value:
        return [value]

    null, _, rest = value.partition(" if ")
    test, _, otherwise = rest.partition(" else ")
    return [null, f"if {test}", f"else {otherwise}"]
