"""Request parsing that is shared by several endpoints."""

import json
from typing import Final

from ottla.connect.herder.errors import BadRequest
from ottla.web.messages import Request

_CHAIN_LENGTH_MAX: Final = 500
"""The maximum number of transformations or predicates. Long chains slow down every request that shows the
connector."""


def read_properties(given: object) -> tuple[dict[str, str], list[str]]:
    """Convert a JSON object's values to strings, and separately return the keys whose value is null."""
    if not isinstance(given, dict):
        raise BadRequest('A configuration must be a JSON object, such as {"topic": "lines"}.')
    for key, value in given.items():
        if isinstance(value, dict | list):
            raise BadRequest(f'The value of {key} must be a string. Write a list with commas: "a,b".')

    texts = {
        key: value if isinstance(value, str) else json.dumps(value)
        for key, value in given.items()
        if value is not None
    }
    _check_chains(texts)
    return texts, [key for key in given if key not in texts]


def _check_chains(texts: dict[str, str]) -> None:
    for name in ("transforms", "predicates"):
        defined = sum(key.startswith(f"{name}.") and key.endswith(".type") for key in texts)
        if max(defined, texts.get(name, "").count(",") + 1) > _CHAIN_LENGTH_MAX:
            raise BadRequest(f"A connector can have at most {_CHAIN_LENGTH_MAX} {name}.")


def read_flag(request: Request, name: str, default: str = "false") -> bool:
    """Read a boolean query parameter. As in Java, anything other than `true` is false."""
    return request.parameter(name, default).lower() == "true"
