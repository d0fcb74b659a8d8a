"""Tests that persistent maps behave the same with both libraries."""

import runpy
import sys
from types import SimpleNamespace
from typing import Any

import pytest

from ottla.compiled import source_of
from ottla.server.core.state_machine import hash_trie, maps


@pytest.fixture(params=["default", "rpds"])
def persistent_map(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Any:
    if request.param == "default":
        return maps.PersistentMap

    monkeypatch.setitem(sys.modules, "immutables", None)
    monkeypatch.setitem(
        sys.modules, hash_trie.__name__, SimpleNamespace(**runpy.run_path(hash_trie.__file__))
    )
    return runpy.run_path(source_of(maps.__name__))["PersistentMap"]


def test_an_update_leaves_the_original_map_unchanged(persistent_map: Any) -> None:
    old = persistent_map((key, 1) for key in "ba")
    new = old.set("c", 2).remove("a").remove("unknown").updated((key, 3) for key in "bd")
    assert old.sorted_items() == [("a", 1), ("b", 1)]
    assert new.sorted_items() == [("b", 3), ("c", 2), ("d", 3)]


def test_a_missing_key_returns_the_default_or_raises_key_error(persistent_map: Any) -> None:
    assert persistent_map().get("a", 7) == 7
    with pytest.raises(KeyError):
        persistent_map()["a"]


def test_maps_with_the_same_entries_are_equal(persistent_map: Any) -> None:
    first, second = persistent_map().set("a", 1).set("b", 2), persistent_map([("b", 2), ("a", 1)])
    assert (first, hash(first)) == (second, hash(second))
    assert first != second.set("a", 3)
