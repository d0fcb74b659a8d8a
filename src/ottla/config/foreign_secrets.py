"""Hides secrets in the configurations that Apache Kafka's Connect workers return in plain text.

Ottla's workers don't need this, because they hide whatever is declared as a secret
(`connect/tasks/secrets.py`). Java plugins often declare secrets as plain strings, so we have to guess from
the setting's name or value.
"""

import re
from collections.abc import Iterable, Mapping
from typing import Final

from ottla.config.settings import HIDDEN

SALT_MARK: Final = ".with.salt."
"""The text that precedes the salt in the name of a Debezium masking setting."""
_SECRET_KEY: Final = re.compile(
    r"password|passwd|passphrase|pwd|\bpass$|ssl\.key$|secret|token|credential|jaas|user\.info|header|authorization"
    r"|(?:private|api|access|account|keystore)[._-]?key|keyfile",
    re.IGNORECASE,
)
_SECRET_VALUE: Final = re.compile(
    r"://[^/:]{0,256}:.{0,1024}@|jdbc:oracle:\w+:[^@\s]+@|(?:password|pwd|secret|token|key|sig|signature)\s{0,9}="
    r"|api.?key:|:\s?(?:Bearer|Basic) ",
    re.IGNORECASE,
)


def is_ottla(commit: str) -> bool:
    """Return whether a worker is running Ottla, judging by the `commit` in its `GET /` response."""
    return commit.startswith("ottla-")


def without_secrets(config: Mapping[str, str]) -> dict[str, str]:
    """Return a configuration in which anything that looks like a secret is replaced by `[hidden]`."""
    keys = without_salts(config)
    return {keys.get(key, key): HIDDEN if _is_secret(key, text) else text for key, text in config.items()}


def without_salts(keys: Iterable[str]) -> dict[str, str]:
    """Return a redacted name for each setting whose name contains a salt.

    The redacted names are numbered to keep them unique.
    """
    salted = sorted(key for key in keys if SALT_MARK in key and HIDDEN not in key)
    return {
        key: f"{key.partition(SALT_MARK)[0]}{SALT_MARK}{HIDDEN}{index or ''}"
        for index, key in enumerate(salted)
    }


def _is_secret(key: str, text: str) -> bool:
    is_plain = (
        text.lower() in ("", "true", "false")
        or re.fullmatch(r"\$\{[^}]*\}", text)
        or "converter" in key.rpartition(".")[2]
    )
    return not is_plain and bool(_SECRET_KEY.search(key) or _SECRET_VALUE.search(text))
