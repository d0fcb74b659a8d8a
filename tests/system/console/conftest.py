"""A browser, and a console for a broker with a registry."""

from collections.abc import Iterator

import pytest
from playwright.sync_api import Browser, Page

from ottla.testing import Kafka, broker, schema_registry
from tests.support.console import console
from tests.system.console.browser import chromium, new_page


@pytest.fixture(scope="package")
def kafka() -> Iterator[Kafka]:
    with broker() as running:
        yield running


@pytest.fixture(scope="package")
def registry(kafka: Kafka) -> Iterator[str]:
    with schema_registry(kafka, "_schemas") as url:
        yield url


@pytest.fixture(scope="package")
def url(kafka: Kafka, registry: str) -> Iterator[str]:
    with console(kafka.bootstrap, {"schema.registry.url": registry}) as visitor:
        yield visitor.url


@pytest.fixture(scope="package")
def browser() -> Iterator[Browser]:
    with chromium() as running:
        yield running


@pytest.fixture
def page(browser: Browser) -> Iterator[Page]:
    with new_page(browser) as opened:
        yield opened
