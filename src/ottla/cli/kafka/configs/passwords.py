"""Hides passwords in command lines that appear in messages."""

import re

_PASSWORD = re.compile(r"""(password\s*=\s*)("[^"]*"|'[^']*'|.+?(?=,[\w.-]+=|[\];]|\s--|$))""", re.IGNORECASE)
"""A password without quotes ends before the next key or option."""
_OTHER_SECRET = re.compile(
    r"(\.(?:key|secret|passphrase|jaas\.config)\s*=\s*)(\[.*?\](?=,|\s--|$)|.+?(?=,[\w.-]+=|\s--\w|$))",
    re.DOTALL,
)
"""These values can have several words and lines. Within square brackets, they can have commas too."""


def without_passwords(text: str) -> str:
    """Replace the values of all keys that end with `password`, and of other secret configurations."""
    text = _OTHER_SECRET.sub(r"\1[hidden]", text)
    return _PASSWORD.sub(r"\1[hidden]", text)
