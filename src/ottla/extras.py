"""Reports a missing optional dependency (an extra such as `ottla[server]`), and how to install it."""

import os
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from importlib.util import find_spec
from typing import Final

from ottla.ottla_command import is_checkout, shell_command, uv_cache_bucket

_CHECKOUT: Final = os.path.abspath(f"{__file__}/../../..")
_INSTALLED_BY_MAKE: Final = ("streams", "connect", "server", "schemas")
"""The extras that `make` installs in every environment in a checkout."""


class MissingExtra(ModuleNotFoundError):
    """Raised when a package from an extra isn't installed.

    The message is a single line that ends with the installation instructions.
    """

    def __init__(self, package: str | None, extra: str, arguments: Sequence[str] | None = None) -> None:
        advice = install_advice(extra, arguments)
        super().__init__(f"The Python package {package} is missing. {advice}", name=package)
        self.extra = extra


@contextmanager
def needs_extra(extra: str) -> Iterator[None]:
    """Turn a ModuleNotFoundError inside the `with` block into MissingExtra.

    If blocks are nested, the innermost one determines which extra is reported.
    """
    try:
        yield
    except MissingExtra:
        raise
    except ModuleNotFoundError as error:
        raise MissingExtra(error.name, extra) from None


def check_server_is_installed() -> None:
    """Raise MissingExtra now, rather than when a running node or service first imports a package."""
    for package in ("aiohttp", "click", "fastavro", "jinja2", "re2"):
        if find_spec(package) is None:
            raise MissingExtra(package, "server")


def install_advice(extra: str, arguments: Sequence[str] | None = None) -> str:
    """Return a sentence explaining how to install an extra, ending with text that the user can paste.

    Args:
        arguments: The arguments of the `ottla` command that needs the extra. They may contain secrets, so
            pass them only if the message will be shown to the user who typed them.
    """
    if is_checkout() or uv_cache_bucket() is None:
        return f"Install the extra `{extra}` with: {_install_command(extra)}"

    # uv shares its cached environments and may delete them, so suggest asking uv for a new environment
    # instead of installing into this one.
    if arguments is None:
        return "Add this option to `uvx` or `uv run`: " + shell_command("--with", f"ottla[{extra}]")

    # The new environment starts empty, and most commands need `server`.
    requirement = "ottla[server]" if extra == "server" else f"ottla[server,{extra}]"
    if url := _source_url():
        requirement += f" @ {url}"
    command = shell_command("uvx", "--from", requirement, "ottla", *arguments)
    return f"Run Ottla with the extra `{extra}`: {command}"


def _source_url() -> str | None:
    """Return the file or repository that Ottla was installed from (PEP 610), or None for a package index."""
    import json
    from importlib.metadata import distributions

    for installed in distributions(name="ottla"):
        match json.loads(installed.read_text("direct_url.json") or "{}"):
            case {"url": url, "vcs_info": {"vcs": vcs, "commit_id": commit}}:
                return f"{vcs}+{url}@{commit}"
            case {"url": url}:
                return str(url)
    return None


def _install_command(extra: str) -> str:
    """Return the command that installs an extra's packages (such as `mqtt`) for this interpreter."""
    if is_checkout() and extra in _INSTALLED_BY_MAKE:
        return shell_command("make", "-C", _CHECKOUT, ".venv/run")
    # Installers read the extra from Ottla's installed metadata, which a checkout doesn't have.
    packages = _packages_of(extra) if is_checkout() else [f"ottla[{extra}]"]
    if find_spec("pip") is None:
        return shell_command("uv", "pip", "install", "-p", sys.executable, *packages)
    return shell_command(sys.executable, "-m", "pip", "install", *packages)


def _packages_of(extra: str) -> list[str]:
    """Return the requirements that an extra adds to a checkout's environment."""
    import tomllib

    if extra in _INSTALLED_BY_MAKE:
        return []
    with open(f"{_CHECKOUT}/pyproject.toml", "rb") as file:
        requirements = tomllib.load(file)["project"]["optional-dependencies"][extra]

    packages = []
    for requirement in requirements:
        if requirement.startswith("ottla["):
            for other in requirement.removeprefix("ottla[").removesuffix("]").split(","):
                packages += _packages_of(other)
        else:
            packages.append(requirement)
    return packages
