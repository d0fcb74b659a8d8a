"""Tests that the recorded responses cover every supported API and version."""

import pytest

from ottla.server.requests import apis
from ottla.server.requests.api import served_apis
from tests.system.differential.recording import load


@pytest.mark.parametrize("listener", ["broker", "controller"])
def test_valid_borderline_and_invalid_requests_are_recorded_for_every_version(listener: str) -> None:
    labels = {label for label in load("every_api") if label.startswith(listener)}
    assert labels == {
        f"{listener}: {api.name} v{version} {kind}"
        for api in served_apis(apis, listener).values()
        for version in range(api.entry.versions[0], api.entry.versions[1] + 1)
        for kind in ("good", "borderline", "wrong")
    }
