"""Tests for turning response error codes into exceptions."""

import pytest

from ottla.client.core.call import RetriableError, error_code, raise_error
from ottla.protocol.errors import ApiError, ErrorCode


def test_a_success_code_raises_nothing() -> None:
    raise_error(0)


def test_an_error_carries_the_message_from_the_response() -> None:
    with pytest.raises(ApiError, match="for this reason") as raised:
        raise_error(ErrorCode.INVALID_REQUEST, "for this reason")
    assert raised.value.code is ErrorCode.INVALID_REQUEST


def test_a_temporary_error_is_retriable() -> None:
    with pytest.raises(RetriableError) as raised:
        raise_error(ErrorCode.NOT_CONTROLLER, retriable=(ErrorCode.NOT_CONTROLLER,))
    assert raised.value.code is ErrorCode.NOT_CONTROLLER


def test_an_unknown_error_code_maps_to_unknown_server_error() -> None:
    assert error_code(9999) is ErrorCode.UNKNOWN_SERVER_ERROR
