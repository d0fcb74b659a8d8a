"""Tests for the rule that tells a misspelt name in a mask or an exclusion from a planned one."""

from functools import partial

import pytest

from ottla.connect import ConnectError
from ottla.connect.connectors.sql.typos import check_spelling
from ottla.java.regex import compile_java

NAMES = [
    *(f"public.patients.{column}" for column in ("id", "name", "phone", "phones", "address1", "last_visit")),
    "public.staff.name",
]


def matches(pattern: str, name: str) -> bool:
    return bool(compile_java(pattern).fullmatch(name))


def check(pattern: str) -> None:
    hides = partial(matches, pattern)
    check_spelling(
        pattern, existing=NAMES, published=[name for name in NAMES if not hides(name)], matches=matches
    )


@pytest.mark.parametrize(
    "pattern",
    [
        "public.patients.(name|full_name)",
        "public.patients.(name|names)",
        "public.patients.(name|phone)",
        "public.patients.(name|address2)",
        "public.patients.(name|address)",
        "public.patients.(name|last_visit_2)",
        "public.patients.(name|_last_visit)",
        "public.patients.(name|pohen)",
        "public.patients.(name|ip)",
        "public.patients.(name|[p]hoen)",
        "public.staff.(name|phoen)",
        r"public\.patients\.(?<column>name|\p{Alpha}{100,200}|[phoen]|(?i:ssn))",
        r"public\.patients\.\w+(?<!phoen|hones)",
    ],
)
def test_a_planned_or_unrelated_name_is_accepted(pattern: str) -> None:
    check(pattern)


@pytest.mark.parametrize("typo", ["phoen", "hpone", "phne", "hone", "phonne", "phine", "Phone", "phoen2"])
def test_each_kind_of_typo_is_rejected(typo: str) -> None:
    with pytest.raises(
        ConnectError, match=rf"name {typo} in .* public\.patients\.phone would .* mean phone\?"
    ):
        check(f"public.patients.(name|{typo})")


@pytest.mark.parametrize(
    ("pattern", "meant"),
    [
        ("public.patients.(phoen|name)", "phone"),
        (r"^public\.patients\.(?:name|phoen)$", "phone"),
        ("public.patients.name|public.patients.phoen", "phone"),
        (".*(name|phoen)", "phone"),
        ("public.patients.(name|phoen.*)", "phone"),
        ("public.(patients|stafff).name", "staff"),
        ("public.patients.(name|(first|lsat)_visit)", "last"),
        ("public.patients.(name|lastvisit)", "last_visit"),
        ("public.patients.(name|adress1)", "address1"),
        ("pubilc.staff.name", "public"),
    ],
)
def test_a_typo_is_found_anywhere_in_a_pattern(pattern: str, meant: str) -> None:
    with pytest.raises(ConnectError, match=rf"Did you mean {meant}\?"):
        check(pattern)
