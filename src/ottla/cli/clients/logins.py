"""Detects credentials in properties, so that they are never sent to a default HTTP address."""

import re
from collections.abc import Mapping
from typing import Final

_LOGIN_KEY: Final = re.compile(r"(^|\.)(sasl|basic\.auth|bearer\.auth)\.")


def has_login(properties: Mapping[str, str]) -> bool:
    """Return whether properties configure a SASL or HTTP login. Keys may have a prefix, such as `kafka.`."""
    return any(
        _LOGIN_KEY.search(key) or (key.endswith("security.protocol") and "SASL" in value.upper())
        for key, value in properties.items()
    )
