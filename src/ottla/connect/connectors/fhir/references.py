"""Finds and replaces the references in resources and in conditions."""

import re
from collections.abc import Callable, Iterator
from typing import Any, Final
from urllib.parse import parse_qsl, quote, urlencode

from ottla.connect.api.errors import DataError
from ottla.connect.connectors.fhir.resources import TYPE, Resource, is_reference

_TOKEN_PARAMETERS: Final = ("identifier", "phone", "email", "telecom")
_PARAMETER_WITHOUT_IDS: Final = re.compile(
    r"(.*[.:])?(identifier|url|version|name|family|given|birthdate|gender|email|phone|telecom|address[a-z-]*"
    r"|active|status|code|category|type|date|_tag)(:exact|:of-type)?"
)


def without_version(reference: str) -> str:
    return reference.partition("/_history/")[0]


def is_condition(text: str) -> bool:
    """Return whether a string is a search, such as `Patient?identifier=7`."""
    type_, separator, _ = text.partition("?")
    return bool(separator and TYPE.fullmatch(type_))


def replace_references(value: Any, replace: Callable[[str], str]) -> Any:
    """Return a copy in which `replace` has changed each reference and attachment URL. Raises DataError."""

    def visit(value: Any) -> Any:
        if isinstance(value, list):
            return [visit(item) for item in value]
        # The references of a nested bundle lead to its own entries.
        if not isinstance(value, dict) or value.get("resourceType") == "Bundle":
            return value
        copy = {name: visit(item) for name, item in value.items()}
        url = without_version(str(copy.get("url")))
        is_attachment = "resourceType" not in copy and (
            url.startswith("urn:") or is_reference(url) or ("://" in url and "/Binary/" in url)
        )
        for name in ("reference", "url") if is_attachment else ("reference",):
            if isinstance(copy.get(name), str):
                copy[name] = replace(copy[name])
        return copy

    try:
        return visit(value)
    except RecursionError:
        raise DataError("A resource is nested too deeply.") from None


def references_in(value: object) -> list[str]:
    """Return each reference in a resource once. Raises DataError."""
    found: dict[str, str] = {}
    replace_references(value, lambda reference: found.setdefault(reference, reference))
    return list(found)


def replace_in_condition(condition: str, replace: Callable[[str], str]) -> str:
    """Return a condition in which `replace` has changed each value that may be an id. Raises DataError."""
    type_, _, query = condition.partition("?")
    parameters = parse_qsl(query, keep_blank_values=True)
    # Servers ignore an empty value, and `SYSTEM|` matches every identifier of the system.
    is_complete = parameters and all(value.rpartition("|")[2].strip() for _, value in parameters)
    if not is_condition(condition) or not is_complete:
        raise DataError("A condition needs a value for each parameter, as in Patient?identifier=SYSTEM|7.")
    replaced = [
        (name, value if _PARAMETER_WITHOUT_IDS.fullmatch(name) else _replace_in_list(value, replace))
        for name, value in parameters
    ]
    return f"{type_}?{urlencode(replaced, quote_via=quote, errors='replace')}"


def _replace_in_list(values: str, replace: Callable[[str], str]) -> str:
    return ",".join(value if "|" in value else replace(value) for value in values.split(","))


def references_in_condition(condition: str) -> list[str]:
    """Return each value of a condition that may be an id. Raises DataError."""
    found: dict[str, str] = {}
    replace_in_condition(condition, lambda reference: found.setdefault(reference, reference))
    return list(found)


def check_condition(resource: Resource, condition: str) -> None:
    """Raise DataError if a resource lacks an identifier or a contact that its own condition searches.

    The condition would never find the resource, so each repeat of the request would create another one.
    """
    known = set(_tokens_in(resource))
    for name, values in parse_qsl(condition.partition("?")[2]):
        if name in _TOKEN_PARAMETERS:
            tokens = (_split(token, "|") for token in _split(values, ","))
            # In a contact, the part before the bar is no system.
            wanted = {
                tuple(map(_unescaped, token if name == "identifier" else token[-1:])) for token in tokens
            }
            if not wanted & known:
                raise DataError(
                    f"The resource does not meet the parameter {name} of its own condition. In a condition, "
                    "write + as %2B."
                )


def _tokens_in(value: object) -> Iterator[tuple[str, ...]]:
    """Yield each identifier and contact in lower case, with and without its system."""
    stack = [value]
    while stack:
        item = stack.pop()
        if isinstance(item, dict) and isinstance(text := item.get("value"), str):
            yield from ((text.lower(),), (str(item.get("system", "")).lower(), text.lower()))
        stack += item.values() if isinstance(item, dict) else item if isinstance(item, list) else ()


def _split(text: str, separator: str) -> list[str]:
    return re.split(rf"(?<!\\)[{separator}]", text)


def _unescaped(text: str) -> str:
    return re.sub(r"\\(.)", r"\1", text).lower()
