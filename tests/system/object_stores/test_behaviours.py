"""Every user of a bucket keeps its records, or names the cause, whatever the S3 server does."""

from collections import Counter
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.system.object_stores import users
from tests.system.object_stores.amazon import Amazon, Reply, Request, Stored, error
from tests.system.object_stores.users import Refused, Trial

Change = Callable[[Amazon], object]
_USERS = [
    users.sink,
    users.backup,
    pytest.param(users.standby, marks=pytest.mark.slow),
    pytest.param(users.tiering, marks=pytest.mark.slow),
]


def configure(**settings: object) -> Change:
    return lambda amazon: vars(amazon).update(settings)


def first_attempts(count: int, reply: Reply, kind: Callable[[Request], object]) -> Change:
    """Fail the first `count` requests of each kind. Requests of the kind None or False succeed."""

    def change(amazon: Amazon) -> None:
        seen = Counter()

        def fault(request: Request) -> Reply | None:
            seen[kind(request)] += 1
            return reply if kind(request) and seen[kind(request)] <= count else None

        amazon.fault = fault

    return change


def conditional_write(request: Request) -> str | None:
    """Return a key without its random suffix, so that a write under a new name counts as a retry."""
    return request.key.partition("-")[0] if "if-none-match" in request.headers else None


def copy_or_completion(request: Request) -> str | None:
    return request.action if request.action in ("CopyObject", "CompleteMultipartUpload") else None


def add_folder_marker(amazon: Amazon) -> None:
    amazon.objects["ward/"] = Stored(b"")


class Behaviour(NamedTuple):
    writing: Change = configure()
    reading: Change = configure()
    topic: str = "vitals"
    refusal: str | None = None


BEHAVIOURS = {
    "a conflict": Behaviour(first_attempts(1, error(409, "ConditionalRequestConflict"), conditional_write)),
    "an error inside a 200": Behaviour(
        first_attempts(1, error(200, "ServiceUnavailable"), copy_or_completion)
    ),
    "a folder marker": Behaviour(add_folder_marker),
    "a short SlowDown": Behaviour(reading=first_attempts(7, error(503, "SlowDown"), lambda _: True)),
    "an error code in a name": Behaviour(topic="InternalErrors"),
    "versioning": Behaviour(configure(is_versioned=True)),
    "Object Lock": Behaviour(configure(is_versioned=True, has_object_lock=True)),
    "no s3:ListBucket": Behaviour(configure(may_list=False), refusal="AccessDenied.*s3:ListBucket"),
    "Glacier": Behaviour(reading=configure(is_archived=True), refusal="InvalidObjectState.*archived"),
}


@pytest.fixture
def amazon() -> Iterator[Amazon]:
    with Amazon() as server:
        yield server


def new_trial(amazon: Amazon, directory: Path, behaviour: Behaviour) -> Trial:
    writing, reading = partial(behaviour.writing, amazon), partial(behaviour.reading, amazon)
    return Trial(amazon, directory, behaviour.topic, writing, reading)


@pytest.mark.slow
@pytest.mark.parametrize("user", _USERS)
@pytest.mark.parametrize("name", BEHAVIOURS)
def test_the_records_survive_or_the_error_names_its_cause(name, user, amazon, tmp_path) -> None:
    behaviour = BEHAVIOURS[name]
    trial = new_trial(amazon, tmp_path, behaviour)
    if behaviour.refusal is None:
        user(trial)
    else:
        with pytest.raises(Refused, match=behaviour.refusal):
            user(trial)


@pytest.mark.parametrize("user", _USERS)
def test_nothing_goes_to_an_endpoint_that_was_overridden(user, amazon, tmp_path, monkeypatch) -> None:
    with Amazon() as other:
        for variable in ("AWS_ENDPOINT", "AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3"):
            monkeypatch.setenv(variable, other.url)
        user(new_trial(amazon, tmp_path, Behaviour()))

    assert other.requests == []


@pytest.mark.parametrize("user", [_USERS[0], _USERS[3]])
def test_explicit_keys_replace_all_credentials_in_the_environment(
    user, amazon, tmp_path, monkeypatch
) -> None:
    for variable in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"):
        monkeypatch.setenv(variable, "other")
    monkeypatch.setenv("AWS_SKIP_SIGNATURE", "true")
    user(new_trial(amazon, tmp_path, Behaviour()))

    assert not any("x-amz-security-token" in request.headers for request in amazon.requests)
