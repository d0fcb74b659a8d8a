"""Tests for the index of messages and their classes."""

import subprocess
import sys
from pathlib import Path

import pytest

import ottla.protocol.wire.catalogue
from ottla.protocol.wire.catalogue import (
    control_record_class,
    coordinator_key_class,
    coordinator_value_class,
    metadata_record_class,
    request_class,
    response_class,
)
from ottla.protocol.wire.index import BY_KEY, CONTROL_RECORDS, COORDINATOR_RECORDS, METADATA_RECORDS, REQUESTS
from ottla.protocol.wire.primitives import UnsupportedVersion


def test_every_api_maps_to_its_message_classes() -> None:
    for name, api in REQUESTS.items():
        request, response = request_class(api.key), response_class(api.key)
        assert request.__name__.lower() == name.replace("_", "") + "request"
        assert response.__name__.lower() == name.replace("_", "") + "response"
        assert request.KEY == response.KEY == api.key
        assert BY_KEY[api.key] is api


def test_every_record_type_maps_to_its_class() -> None:
    assert [metadata_record_class(type_).KEY for type_ in METADATA_RECORDS] == list(METADATA_RECORDS)
    assert control_record_class(6).__name__ == "VotersRecord"
    assert all(control_record_class(type_) for type_ in CONTROL_RECORDS)
    for family, records in COORDINATOR_RECORDS.items():
        assert [coordinator_key_class(family, type_).KEY for type_ in records] == list(records)
        assert [coordinator_value_class(family, type_).KEY for type_ in records] == list(records)


def test_an_unstable_version_is_known_but_not_advertised() -> None:
    assert REQUESTS["init_producer_id"].versions == (0, 5)
    assert request_class(22).VERSIONS[1] == 6


def test_an_unknown_number_is_named_in_the_error() -> None:
    with pytest.raises(UnsupportedVersion, match="api key 4711"):
        request_class(4711)


def test_the_index_does_not_import_any_message_modules() -> None:
    source = Path(ottla.protocol.wire.catalogue.__file__).parents[3]
    program = "import sys, ottla.protocol.wire.catalogue; print(*sys.modules)"
    command = [sys.executable, "-c", program]
    shown = subprocess.run(command, cwd=source, capture_output=True, text=True, check=True)
    assert "ottla.protocol.wire.index" in shown.stdout
    assert "ottla.protocol.wire.messages" not in shown.stdout
