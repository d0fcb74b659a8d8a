"""Tests for MllpSink against misbehaving receivers."""

from collections.abc import Callable
from typing import Any

import pytest

from ottla.connect.connectors.hl7.sink import MllpSink
from ottla.testing import SinkDriver
from tests.connect.connectors.hl7.samples import ack, control_id, frame, receiver
from tests.schemas.hl7_samples import admission

CONFIG = {"host": "127.0.0.1", "value.converter": "Hl7Converter", "errors.tolerance": "all"}


def deliver(
    messages: list[bytes], answer: Callable[[bytes], bytes | None], *, closes: bool = False, **keys: object
) -> tuple[list[bytes], list[int]]:
    """Return what the receiver has got, and the offsets of the wrong records."""
    received: list[bytes] = []

    def note(message: bytes) -> bytes | None:
        received.append(message)
        return answer(message)

    config = CONFIG | {key.replace("_", "."): value for key, value in keys.items()}
    with receiver(note, closes=closes) as port, SinkDriver(MllpSink, {**config, "port": port}) as sink:
        sink.write(*messages)
    return received, sink.failed_offsets


def accept(message: bytes) -> bytes:
    return ack(control_id(message))


@pytest.mark.parametrize(
    ("second", "ids", "wrong"),
    [
        (ack("2", "CA"), "123", []),
        (ack("2")[:-1], "123", []),
        (frame(b"MSA|AA|2"), "123", []),
        (ack("2", "AE"), "123", [1]),
        (ack("2", "AR"), "1223", []),
        (ack("2", "AR", "ERR|||200"), "123", [1]),
        (ack("1") + ack("2", "AE"), "123", [1]),
        (ack("1"), "1223", []),
        (b"", "1223", []),
        (None, "1223", []),
        (b"HTTP/1.1 400", "1223", []),
    ],
)
def test_a_message_is_confirmed_only_by_its_own_acknowledgement(
    second: bytes | None, ids: str, wrong: list[int]
) -> None:
    answers = [second]

    def answer(message: bytes) -> bytes | None:
        return answers.pop() if control_id(message) == "2" and answers else accept(message)

    is_silent = second in (b"", ack("1"))
    received, offsets = deliver(
        list(map(admission, "123")), answer, ack_timeout_ms=300 if is_silent else 5000
    )
    assert ("".join(map(control_id, received)), offsets) == (ids, wrong)


def test_a_duplicate_ack_does_not_confirm_the_next_message_with_the_same_id() -> None:
    def answer(message: bytes) -> bytes:
        return ack("1", "CR") if b"Other" in message else ack("1", "CA") + ack("1")

    assert deliver([admission(), admission(name="Other")], answer)[1] == [1]


def test_a_rejection_without_an_id_applies_to_the_first_message_on_a_connection() -> None:
    assert deliver([admission()], lambda _: ack("", "AE"))[1] == [0]


def test_a_timeout_can_mark_a_message_as_failed() -> None:
    assert deliver([admission()], lambda _: b"", ack_timeout_ms=100, ack_timeout_action="reject")[1] == [0]


def test_a_receiver_may_close_after_each_message() -> None:
    messages = list(map(admission, "123"))
    assert deliver(messages, accept, closes=True) == (messages, [])


@pytest.mark.parametrize(("acks", "end"), [("NE|NE", b"\n"), ("SU|NE", b"\r")])
def test_outgoing_messages_end_segments_with_cr_and_always_request_an_ack(acks: str, end: bytes) -> None:
    received, _ = deliver([admission(acks=acks).strip().replace(b"\r", end)], accept)
    assert received == [admission(acks="AL|NE")]


@pytest.mark.parametrize("converter", ["StringConverter", "ByteArrayConverter"])
def test_strings_and_bytes_are_sent_unless_they_would_break_the_frame(converter: str) -> None:
    messages = [b"junk", admission(name="a\x0bb"), admission(name="Zoë")]
    assert deliver(messages, accept, value_converter=converter) == (messages[2:], [0, 1])


@pytest.mark.parametrize(
    ("number", "text"),
    [(b"1.50", b"1.50"), (b"1e-7", b"0.0000001"), (b"1e3", b"1000"), (b"9" * 20 + b".1", b"9" * 20 + b".1")],
)
def test_a_number_keeps_its_digits_and_has_no_exponent(number: bytes, text: bytes) -> None:
    value = b'{"segments": [{"segment": "MSH", "control_id": "1"}, {"segment": "NTE", "1": %b}]}'
    keys = {"value_converter": "JsonConverter", "value_converter_schemas_enable": False}
    (received,), wrong = deliver([value % b"1e999999999", value % number], accept, closes=False, **keys)
    assert (received.rpartition(b"NTE|")[2], wrong) == (text + b"\r", [0])


def test_the_retry_attempts_setting_limits_retries_after_an_ar_rejection() -> None:
    messages = list(map(admission, "12"))
    received, wrong = deliver(messages, lambda message: ack(control_id(message), "AR"), retry_attempts=5)
    assert ("".join(map(control_id, received)), wrong) == ("1111122222", [0, 1])


def test_a_rejected_message_is_retried_indefinitely_by_default() -> None:
    codes = iter(["AR"] * 30)
    messages = list(map(admission, "1234"))
    assert deliver(messages, lambda message: ack(control_id(message), next(codes, "AA")))[1] == []


@pytest.mark.parametrize(("mode", "response"), [("none", b""), ("any", ack(""))])
def test_a_receiver_without_proper_acknowledgements_gets_each_message_once(
    mode: str, response: bytes
) -> None:
    messages = list(map(admission, "123"))
    assert deliver(messages, lambda _: response, ack_mode=mode) == (messages, [])


def test_messages_are_filtered_and_changed_by_their_fields() -> None:
    keys: dict[str, Any] = {
        "predicates": "wanted",
        "predicates.wanted.type": "Hl7FieldMatches",
        "predicates.wanted.field": "MSH-10",
        "predicates.wanted.pattern": "2|3",
        "transforms": "keep,name",
        "transforms.keep.type": "Filter",
        "transforms.keep.predicate": "wanted",
        "transforms.keep.negate": True,
        "transforms.name.type": "SetHl7Field",
        "transforms.name.field": "PID-5.1",
        "transforms.name.value": "A|B",
    }
    messages = [admission(number, name="de Mar&de&Mar^Jo") for number in (1, 2)]
    assert deliver(messages, accept, **keys) == ([admission(2, name=r"A\F\B^Jo")], [])
