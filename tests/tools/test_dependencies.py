"""Tests that pyproject.toml lists each package once, and that the pinned files agree with it."""

import tomllib
from collections import Counter
from collections.abc import Iterator
from importlib.metadata import distributions
from pathlib import Path

import pytest
from packaging.requirements import Requirement
from packaging.specifiers import SpecifierSet
from packaging.utils import canonicalize_name
from packaging.version import Version

from tests.support.paths import ROOT

_PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text())
_BASE = _PROJECT["project"]["dependencies"]
_EXTRAS = _PROJECT["project"]["optional-dependencies"]
_GROUPS = _PROJECT["dependency-groups"]
_LOWEST = "requirements/lowest.txt"
_ADVICE = "run: make lock"


def packages(*lists: list[object]) -> list[Requirement]:
    """Return the entries of these lists, without references to other groups and extras."""
    listed = [Requirement(entry) for entries in lists for entry in entries if isinstance(entry, str)]
    return [package for package in listed if package.name != "ottla"]


def packages_of_extra(extra: str) -> Iterator[Requirement]:
    for package in map(Requirement, _EXTRAS[extra]):
        if package.name == "ottla":
            yield from (inner for included in package.extras for inner in packages_of_extra(included))
        else:
            yield package


def lower_bound(package: Requirement) -> Version:
    [bound] = (limit.version for limit in package.specifier if limit.operator == ">=")
    return Version(bound)


def pins(path: str) -> set[tuple[str, str]]:
    """Return the name and the version of each package in a pinned file."""
    lines = [line.split()[0] for line in (ROOT / path).read_text().splitlines() if line[:1].isalnum()]
    return {(name, version) for name, _, version in (line.partition("==") for line in lines)}


def unpinned(wanted: list[Requirement], path: str) -> list[Requirement]:
    pinned = pins(path)
    return [
        package
        for package in wanted
        if not any(
            name == canonicalize_name(package.name) and version in package.specifier
            for name, version in pinned
        )
    ]


def test_no_package_is_listed_twice() -> None:
    names = Counter(package.name for package in packages(_BASE, *_EXTRAS.values(), *_GROUPS.values()))
    assert [name for name, count in names.items() if count > 1] == []


@pytest.mark.parametrize("path", ["constraints.txt", _LOWEST])
def test_the_constraints_pin_all_packages_except_the_frameworks(path: str) -> None:
    groups = [entries for name, entries in _GROUPS.items() if name != "frameworks"]
    assert unpinned(packages(_BASE, *_EXTRAS.values(), *groups), path) == [], _ADVICE


def test_the_lowest_pins_are_the_declared_lower_bounds() -> None:
    declared = {
        (canonicalize_name(package.name), lower_bound(package))
        for package in packages(_BASE, *_EXTRAS.values(), _PROJECT["build-system"]["requires"])
        if package.name != "hatchling"  # installed only while a wheel is built
    }
    names = {name for name, _ in declared}
    assert {(name, Version(pin)) for name, pin in pins(_LOWEST) if name in names} == declared, _ADVICE


def test_the_frameworks_have_their_own_pins() -> None:
    assert unpinned(packages(_BASE, _GROUPS["frameworks"]), "requirements/frameworks.txt") == [], _ADVICE


def test_the_image_includes_the_packages_for_all_extras() -> None:
    assert unpinned([*packages(_BASE), *packages_of_extra("all")], "requirements/image.txt") == [], _ADVICE


@pytest.mark.skipif(pins("constraints.txt") == pins(_LOWEST), reason="this run has the lowest versions")
@pytest.mark.parametrize("path", ["requirements/image.txt", "requirements/image-build.txt"])
def test_the_image_uses_the_tested_versions(path: str) -> None:
    assert pins(path) <= pins("constraints.txt"), _ADVICE


@pytest.mark.parametrize(
    "path", [ROOT / "constraints.txt", *sorted(ROOT.glob("requirements/*"))], ids=lambda path: path.name
)
def test_no_pinned_file_names_an_index(path: Path) -> None:
    assert "://" not in path.read_text()


def test_a_package_that_does_not_support_python_4_is_not_required_on_python_4() -> None:
    """Poetry resolves for every Python that a project allows, and finds no solution otherwise."""
    future = {"python_version": "4.0", "python_full_version": "4.0.0"}
    supported = {
        canonicalize_name(found.name): str(found.metadata.json.get("requires_python", ""))
        for found in distributions()
    }
    for package in packages(_BASE, *_EXTRAS.values()):
        if package.marker is None or package.marker.evaluate(future):
            assert "4.0" in SpecifierSet(supported.get(canonicalize_name(package.name), "")), package


@pytest.mark.parametrize(("name", "version"), [("aiohttp", "4.0"), ("paho-mqtt", "3.0")])
def test_a_package_whose_private_attributes_we_use_is_capped(name: str, version: str) -> None:
    [package] = (package for package in packages(*_EXTRAS.values()) if package.name == name)
    assert version not in package.specifier
