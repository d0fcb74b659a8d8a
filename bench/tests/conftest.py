"""Load the same suites, marks and time limits as in `tests/`."""

import pytest


def pytest_addoption(pluginmanager: pytest.PytestPluginManager) -> None:
    # pytest would reject `pytest_plugins` here if it finds this file late, as with `--timeout-factor 5`.
    pluginmanager.import_plugin("tests.support.suites")
