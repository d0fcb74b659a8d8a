"""Tests that client errors form one hierarchy and survive pickling."""

import pickle

import pytest

import ottla.client
from ottla.client import (
    ApiError,
    CallTimedOut,
    ConsumerRecord,
    ErrorCode,
    KafkaError,
    TopicAlreadyExists,
    UndecodableRecord,
    admin,
)

EXPORTED = [getattr(module, name) for module in (ottla.client, admin) for name in module.__all__]
CLASSES = [each for each in EXPORTED if isinstance(each, type) and issubclass(each, BaseException)]


def an_error(class_: type[BaseException]) -> BaseException:
    if issubclass(class_, ApiError):
        return class_(ErrorCode.REQUEST_TIMED_OUT, "the reason")
    if issubclass(class_, UndecodableRecord):
        return class_(ConsumerRecord("vitals", 0, 7, 0, None, b"72"), "the reason")
    if issubclass(class_, ottla.client.LogTruncation):
        return class_("the reason", {ottla.client.TopicPartition("vitals", 0): 7})
    return class_("the reason")


@pytest.mark.parametrize("class_", CLASSES)
def test_every_error_is_a_kafka_error(class_: type[BaseException]) -> None:
    assert issubclass(class_, KafkaError)


@pytest.mark.parametrize("class_", CLASSES)
def test_every_error_can_be_pickled(class_: type[BaseException]) -> None:
    error = an_error(class_)
    copy = pickle.loads(pickle.dumps(error))
    assert (type(copy), str(copy), vars(copy)) == (type(error), str(error), vars(error))
    assert str(copy).endswith("the reason")


def test_the_error_code_selects_the_exception_class() -> None:
    assert type(ApiError(ErrorCode.TOPIC_ALREADY_EXISTS)) is TopicAlreadyExists


def test_the_exception_class_for_every_error_code_is_exported() -> None:
    assert {type(ApiError(code)) for code in ErrorCode} <= set(CLASSES)


@pytest.mark.parametrize("error", [CallTimedOut("late"), ApiError(ErrorCode.REQUEST_TIMED_OUT)])
def test_timeouts_are_instances_of_the_builtin_timeout_error(error: Exception) -> None:
    assert isinstance(error, TimeoutError)
