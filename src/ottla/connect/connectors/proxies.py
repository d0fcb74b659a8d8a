"""HTTP proxy settings for connectors."""

import re
from urllib.parse import quote

from ottla.config.config_exception import ConfigException
from ottla.config.settings import Secret


def proxy_url(prefix: str, address: str | None, user: str | None, password: Secret | None) -> str | None:
    """Return the proxy's URL, or None if no proxy is configured.

    The URL includes the credentials, so never log it.

    Args:
        prefix: The prefix of the proxy settings, for use in error messages.
        address: `HOST:PORT`, with or without a scheme.

    Raises:
        ConfigException: If the address is invalid, or there are credentials but no address.
    """
    if not address:
        if user or (password and password.value):
            raise ConfigException(f"{prefix}.user and {prefix}.password need the address of a proxy.")
        return None

    match = re.fullmatch(r"(https?://)?((?:[\w.-]+|\[[0-9a-fA-F:]+\])(?::\d{1,5})?)/?", address, re.ASCII)
    if match is None:
        raise ConfigException(
            f"The {prefix}.* settings must specify one host and one port, without credentials."
        )

    credentials = (
        f"{quote(user, safe='')}:{quote(password.value if password else '', safe='')}@" if user else ""
    )
    return f"{match[1] or 'http://'}{credentials}{match[2]}"
