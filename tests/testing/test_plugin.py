"""Tests that Ottla's pytest plug-in, which loads wherever Ottla is installed, doesn't affect tests that don't
use it."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.paths import ROOT

pytestmark = pytest.mark.integration

_PLAIN = "def test_it(): pass"
_OWN_FIXTURE = """
import pytest

@pytest.fixture
def streams_driver(): return 7

def test_it(streams_driver): assert streams_driver == 7
"""
_OWN_PARAMETER = """
import pytest

@pytest.mark.parametrize("streams_driver", [7])
def test_it(streams_driver): assert streams_driver == 7
"""


@pytest.mark.parametrize(
    ("source", "options"),
    [
        pytest.param(_PLAIN, "-p no:tmpdir -p no:monkeypatch -p no:cacheprovider", id="fewer-plug-ins"),
        pytest.param(_PLAIN, "--basetemp=/dev/null/unusable", id="unusable-basetemp"),
        pytest.param("def test_it(request): assert request.fixturenames == ['request']", "", id="no-autouse"),
        pytest.param(_OWN_FIXTURE, "", id="own-fixture"),
        pytest.param(_OWN_PARAMETER, "", id="own-parameter"),
    ],
)
def test_the_plugin_does_not_affect_an_unrelated_test(source: str, options: str, tmp_path: Path) -> None:
    (tmp_path / "test_it.py").write_text(source)
    command = [
        sys.executable,
        "-m",
        "pytest",
        "-q",
        "-Werror",
        "-p",
        "ottla.testing.plugin",
        *options.split(),
    ]
    variables = {
        "PYTHONPATH": str(ROOT / "src"),
        "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
        "TMPDIR": str(tmp_path),
    }
    done = subprocess.run(command, cwd=tmp_path, env=variables, capture_output=True, text=True)
    assert "\n1 passed in " in done.stdout, done.stdout + done.stderr
    assert not list(tmp_path.glob("ottla*"))
