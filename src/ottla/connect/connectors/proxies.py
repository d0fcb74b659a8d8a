"""The HTTP proxy through which a connector reaches a server."""

import re
from urllib.parse import quote

from ottla.config.config_exception import ConfigException
from ottla.config.settings import Secret


def proxy_url(prefix: str, address: str | None, user: str | None, password: Secret | None) -> str | None:
    """Return the URL of a proxy with its credentials, or None. It must not be logged.

    `address` is `HOST:PORT`, with or without a scheme. `prefix` names the settings. Raises ConfigException.
    """
    if not address:
        if user or (password and password.value):
            raise ConfigException(f"{prefix}.user and {prefix}.password need the address of a proxy.")
        return None
    found = re.fullmatch(r"(https?://)?((?:[\w.-]+|\[[0-9a-fA-F:]+\])(?::\d{1,5})?)/?", address, re.ASCII)
    if found is None:
        raise ConfigException(
            f"The settings {prefix}.* must name one host and one port, without credentials."
        )
    login = f"{quote(user, safe='')}:{quote(password.value if password else '', safe='')}@" if user else ""
    return f"{found[1] or 'http://'}{login}{found[2]}"
