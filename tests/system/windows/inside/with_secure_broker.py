"""Tests for authentication on Windows. `test_applications.py` starts the broker and sets the variables."""

import os
from pathlib import Path
from typing import Any

import pytest

from ottla.client.blocking import Producer

KEYS = Path(os.environ["KEYS"])


def send(**settings: Any) -> None:
    with Producer(ssl_truststore_location=str(KEYS / "authority.pem"), **settings) as producer:
        producer.send("notes", os.urandom(500_000))


@pytest.mark.parametrize("suffix", ["pem", "p12", "jks"])
def test_a_client_authenticates_with_a_key_store(suffix: str) -> None:
    send(
        bootstrap_servers=os.environ["TLS"],
        security_protocol="SSL",
        ssl_keystore_location=str(KEYS / f"client.{suffix}"),
        ssl_keystore_password=None if suffix == "pem" else "secret",
    )


@pytest.mark.parametrize("mechanism", ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"])
def test_a_client_authenticates_with_a_sasl_mechanism(mechanism: str) -> None:
    password = {"sasl_username": "ana", "sasl_password": "secret"}
    login = {"sasl_oauth_token": os.environ["TOKEN"]} if mechanism == "OAUTHBEARER" else password
    send(
        bootstrap_servers=os.environ["SASL"], security_protocol="SASL_SSL", sasl_mechanism=mechanism, **login
    )
