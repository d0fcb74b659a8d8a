"""Says which extra of the package, such as `ottla[server]`, is missing, and how to install it."""

import os
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from importlib.util import find_spec
from typing import Final

from ottla.ottla_command import is_checkout, shell_command, uv_cache_bucket

_CHECKOUT: Final = os.path.abspath(f"{__file__}/../../..")
_INSTALLED_BY_MAKE: Final = ("streams", "connect", "server", "schemas")
"""The extras that each environment of a checkout has."""


class MissingExtra(ModuleNotFoundError):
    """An extra's package is not installed. The message is one line, and ends with the remedy."""

    def __init__(self, package: str | None, extra: str, arguments: Sequence[str] | None = None) -> None:
        advice = install_advice(extra, arguments)
        super().__init__(f"The Python package {package} is missing. {advice}", name=package)
        self.extra = extra


@contextmanager
def needs_extra(extra: str) -> Iterator[None]:
    """Raise MissingExtra if an import in the `with` block finds no package. The innermost block counts."""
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
    """Return a sentence that says how to get an extra. It ends with text that can be pasted.

    Args:
        arguments: The arguments of the `ottla` command that needs the extra. They may contain secrets, so
            only pass them for a message to the user who typed them.
    """
    if is_checkout() or uv_cache_bucket() is None:
        return f"Install the extra `{extra}` with: {_install_command(extra)}"
    # uv shares its cached environments and may delete them, so ask it for another one instead.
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
    """Return the command that installs the libraries of an extra such as `mqtt` for this Python."""
    if is_checkout() and extra in _INSTALLED_BY_MAKE:
        return shell_command("make", "-C", _CHECKOUT, ".venv/run")
    # An installer takes the extra from the installed Ottla. In a checkout, Ottla is not installed.
    packages = _packages_of(extra) if is_checkout() else [f"ottla[{extra}]"]
    if find_spec("pip") is None:
        return shell_command("uv", "pip", "install", "-p", sys.executable, *packages)
    return shell_command(sys.executable, "-m", "pip", "install", *packages)


def _packages_of(extra: str) -> list[str]:
    """Return the requirements that an extra adds to the environment of a checkout."""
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
