"""The lock file has the packages that the sets and the project name."""

import re
import tomllib
from collections.abc import Iterable
from typing import Any

import pytest

from tests.support.paths import ROOT


def read(path: str) -> dict[str, Any]:
    return tomllib.loads((ROOT / path).read_text())


def names(packages: Iterable[str]) -> set[str]:
    return {re.split(r"[^\w.-]", package)[0].replace(".", "-") for package in packages}


@pytest.fixture(scope="module")
def locked() -> dict[str, set[str]]:
    return {name: names(pins) for name, pins in read("requirements/lock.toml")["sets"].items()}


def test_the_lock_has_the_packages_of_each_set(locked: dict[str, set[str]]) -> None:
    sets = read("requirements/sets.toml")
    for name, packages in sets.items():
        assert names(packages) - sets.keys() <= locked[name], "run: make lock"


def test_the_image_has_the_packages_of_all_extras(locked: dict[str, set[str]]) -> None:
    project = read("pyproject.toml")["project"]
    extras = project["optional-dependencies"]
    _, *included = re.findall(r"\w+", extras["all"][0])
    needed = project["dependencies"] + [package for extra in included for package in extras[extra]]
    assert names(needed) <= locked["image"]
