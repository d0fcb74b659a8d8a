"""Tests for the registry's `GET /metrics` endpoint."""

from tests.support.http_calls import call
from tests.support.scraping import Scrape


def test_the_registry_counts_subjects_versions_and_responses(url: str) -> None:
    for subject in ("kept-value", "deleted-value"):
        call(f"{url}/subjects/{subject}/versions", "POST", {"schema": '"string"'})
    call(f"{url}/subjects/deleted-value", "DELETE")
    call(f"{url}/schemas/ids/99")
    scrape = Scrape(url)
    assert (scrape("ottla_registry_subjects"), scrape("ottla_registry_versions")) == (1, 1)
    assert scrape("ottla_registry_kafka_reachable") == 1
    assert scrape("ottla_registry_requests_total", route="POST /subjects/{subject}/versions", status=200) == 2
    assert scrape("ottla_registry_requests_total", route="GET /schemas/ids/{id}", status=404) == 1
    assert "kept" not in scrape.text
