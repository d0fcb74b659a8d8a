"""The environment variables that tests inherit.

Ottla, its libraries and the other systems read hundreds of variables, so tests keep only the ones listed
here.
"""

import re
from collections.abc import Mapping

_INHERITED = re.compile(
    r"""
    # The account and the machine
      HOME | USER | LOGNAME | TMPDIR | TZ | XDG_CACHE_HOME | FAKETIME\w*
    # Locations of programs and libraries
    | PATH | (NIX_|DY)?LD(_\w+)? | PYTHON(PATH|HOME) | PYENV_\w+ | CC | JAVA_HOME | DOCKER_CONFIG
    | GO(ROOT|PATH|CACHE|MODCACHE|PROXY|TOOLCHAIN) | TESTCONTAINERS_\w+
    # Access to packages
    | PIP_\w+ | UV_\w+ | SSL_CERT_(FILE|DIR)
    # Options of the test run
    | CI | PYTEST_(XDIST_\w+|VERSION) | COVERAGE_\w+
    | OTTLA_(EFFORT|ENGINE|IMAGES|INTERPRETED|KUBERNETES|RECORD|REQUIRE_ALL|SCREENSHOTS|WIDE)
    """,
    re.VERBOSE,
)


def isolated(environment: Mapping[str, str]) -> dict[str, str]:
    """Return the environment for tests. Only the installation of packages still uses a proxy."""
    inherited = {name: value for name, value in environment.items() if _INHERITED.fullmatch(name)}
    if proxy := environment.get("https_proxy") or environment.get("HTTPS_PROXY"):
        inherited.setdefault("PIP_PROXY", proxy)
    return inherited | {"LANG": "C.UTF-8"}
