"""Settings as keyword arguments, in which `cleanup_policy="compact"` stands for cleanup.policy=compact."""

from collections.abc import Iterable, Mapping

from ottla.server.config.misspelt import closest_name

Setting = str | int | float
"""The value of a setting. This includes booleans, which are integers in Python."""


def properties(given: Mapping[str, Setting], known: Iterable[str], *parameters: str) -> dict[str, str]:
    """Convert keyword arguments to the names and string values that Kafka uses.

    Raises TypeError if a name isn't in `known`, or if a value has an unsupported type. `parameters` lists the
    calling function's own parameters, so that the error can suggest one of them for a misspelt name.
    """
    names = {key.replace(".", "_"): key for key in known}
    converted = {}
    for keyword, value in given.items():
        if keyword not in names:
            meant = closest_name(keyword, (*names, *parameters))
            hint = f" Did you mean {meant}?" if meant else ""
            raise TypeError(f"Unknown configuration {keyword}.{hint}")
        if not isinstance(value, Setting):
            raise TypeError(f"{keyword} must be a string, a number, True or False, not {value!r}.")
        converted[names[keyword]] = str(value).lower() if isinstance(value, bool) else str(value)
    return converted
