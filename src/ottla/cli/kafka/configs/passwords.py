"""Redacts passwords from command lines that are quoted in messages."""

import re

_PASSWORD = re.compile(r"""(password\s*=\s*)("[^"]*"|'[^']*'|.+?(?=,[\w.-]+=|[\];]|\s--|$))""", re.IGNORECASE)
"""Matches a password. An unquoted password extends up to the next setting or option."""
_OTHER_SECRET = re.compile(
    r"(\.(?:key|secret|passphrase|jaas\.config)\s*=\s*)(\[.*?\](?=,|\s--|$)|.+?(?=,[\w.-]+=|\s--\w|$))",
    re.DOTALL,
)
"""Matches other secrets, such as private keys and JAAS configurations.

These values can span several words or lines, and can also contain commas if they are in square brackets.
"""


def without_passwords(text: str) -> str:
    """Redact the value of every key that ends in `password`, and of other secret settings."""
    text = _OTHER_SECRET.sub(r"\1[hidden]", text)
    return _PASSWORD.sub(r"\1[hidden]", text)
