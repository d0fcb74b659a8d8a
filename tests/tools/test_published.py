"""Tests that the published site installs Ottla by name, while the checkout says that nothing is published."""

import re

import pytest
from tools.docs.published import FIRST_PAGES, published

from tests.support.paths import ROOT

_UNPUBLISHED = re.compile("published yet|nada publicado")


def page(name: str) -> str:
    return (ROOT / "docs" / name).read_text(encoding="utf-8")


@pytest.mark.parametrize(
    "name", [*FIRST_PAGES, "installation.md", "es/installation.md", "clients/testing.md"]
)
def test_only_the_checkout_says_that_nothing_is_published(name: str) -> None:
    assert _UNPUBLISHED.search(page(name))
    assert not _UNPUBLISHED.search(published(name, page(name)))


@pytest.mark.parametrize("name", FIRST_PAGES)
def test_a_published_introductory_page_starts_with_pip_and_needs_no_checkout(name: str) -> None:
    first, *others = re.findall(r"```sh\n(.*?)```", published(name, page(name)), re.DOTALL)
    assert first == 'pip install "ottla[server]"\n'
    assert not re.search("make |bin/", "".join(others))
