"""Tests that a deferred result is set once, read once, and ignored once abandoned."""

import pytest

from ottla.server.core.state_machine.deferred import Deferred, gather_deferreds


def test_a_result_is_delivered_whether_it_is_read_before_or_after_it_is_set() -> None:
    results: list[int] = []
    early, late = Deferred[int](), Deferred[int]()
    early.settle(1)
    early.on_result(results.append)
    late.on_result(results.append)
    late.settle(2)
    assert results == [1, 2]


def test_transformations_run_in_order_before_or_after_the_result_is_set() -> None:
    results: list[str] = []
    early, late = Deferred[int](), Deferred[int]()
    early.settle(1)
    early.then(lambda number: number + 1).then(str).on_result(results.append)
    late.then(lambda number: number + 1).then(str).on_result(results.append)
    late.settle(2)
    assert results == ["2", "3"]


def test_results_are_collected_in_request_order() -> None:
    results: list[list[str]] = []
    first, second = Deferred[str](), Deferred[str]()
    gather_deferreds([first, second]).on_result(results.append)
    second.settle("b")
    assert results == []
    first.settle("a")
    assert results == [["a", "b"]]


def test_an_abandoned_result_is_not_delivered() -> None:
    results: list[int] = []
    deferred = Deferred[int]()
    deferred.on_result(results.append)
    deferred.abandon()
    deferred.settle(1)
    assert results == []


def test_a_result_cannot_be_set_twice() -> None:
    deferred = Deferred[int]()
    deferred.settle(1)
    with pytest.raises(AssertionError, match="set once"):
        deferred.settle(2)


def test_the_first_exception_is_delivered_whether_it_is_read_before_or_after_the_failure() -> None:
    results: list[int] = []
    faults: list[Exception] = []
    first, second = ValueError("first"), ValueError("second")
    early, late = Deferred[int](), Deferred[int]()

    late.on_result(results.append, faults.append)
    for deferred in (early, late):
        deferred.fail(first)
        deferred.fail(second)
    early.on_result(results.append, faults.append)
    assert (results, faults) == ([], [first, first])


def test_an_exception_is_raised_if_the_reader_does_not_handle_it() -> None:
    deferred = Deferred[int]()
    deferred.on_result(lambda number: None)
    with pytest.raises(ValueError, match="a bug"):
        deferred.fail(ValueError("a bug"))
