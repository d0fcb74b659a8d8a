"""A pytest plugin that runs the tests on the wide build if `OTTLA_WIDE` is set (`ottla/compiled.py`).

It is loaded before `suites.py`, which imports Ottla. The nodes that tests start inherit the variable.

Compiled code calls its own functions directly, is invisible to tracers, and rejects fakes. Tests that rely on
any of these have the mark `interpreted`. A wide run leaves them out, and `-m interpreted` selects them.
"""

import sys
from collections.abc import Iterator
from pathlib import Path
from types import ModuleType
from typing import Any

import pytest

from ottla.compiled import ROOT, WIDE_MODULES, wide_build_name
from tests.support.chosen_build import IS_WIDE

_running: pytest.Item | None = None


def wide_build() -> Path:
    """Return the directory that `make wide` creates for the current sources."""
    folder = Path(ROOT).parent / "build/wide"
    return folder / wide_build_name(str(folder))


def check_patch(owner: object) -> None:
    """Fail the running test if it replaces an attribute that compiled code may never look up.

    In a wide run, such a test could pass without testing anything.
    """
    if isinstance(owner, str):
        module = next((name for name in WIDE_MODULES if owner.startswith(f"{name}.")), None)
    elif isinstance(owner, ModuleType):
        module = owner.__name__
    else:
        module = (owner if isinstance(owner, type) else type(owner)).__module__

    if module in WIDE_MODULES and _running is not None and not _running.get_closest_marker("interpreted"):
        pytest.fail(f"This test patches {module}, which is compiled. Add `@pytest.mark.interpreted`.")


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "interpreted: patches, traces or fakes code of the wide build")
    set_attribute = pytest.MonkeyPatch.setattr

    def set_checked(self: pytest.MonkeyPatch, target: Any, *arguments: Any, **options: Any) -> None:
        check_patch(target)
        set_attribute(self, target, *arguments, **options)

    pytest.MonkeyPatch().setattr(pytest.MonkeyPatch, "setattr", set_checked)


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    if IS_WIDE:
        items[:] = [item for item in items if not item.get_closest_marker("interpreted")]


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    global _running  # noqa: PLW0603
    _running = item


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    if IS_WIDE:
        terminalreporter.write_line(
            "This run used the wide build, and left out the tests marked `interpreted`."
        )


@pytest.fixture(scope="module", autouse=True)
def _stays_wide() -> Iterator[None]:
    """Fail a wide run that has fallen back to interpreted modules."""
    yield
    files = [sys.modules[name].__file__ or "" for name in WIDE_MODULES if name in sys.modules]
    interpreted = [file for file in files if file.endswith(".py")]
    assert not (IS_WIDE and interpreted), f"OTTLA_WIDE is set, but {interpreted[0]} is interpreted"
