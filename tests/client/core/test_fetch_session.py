"""Tests for consumer fetch sessions."""

from ottla.client.core.consumer.fetcher import Fetch
from tests.client.core.test_fetcher import T0, T1, AFetcher


def partitions(fetch: Fetch) -> list[int]:
    return [each.partition for topic in fetch.request.topics for each in topic.partitions]


def opened(fetcher: AFetcher) -> None:
    """Complete the first fetch without records, so that the node has a session."""
    fetch = fetcher.fetch()
    assert (fetch.request.session_id, fetch.request.session_epoch) == (0, 0)
    fetcher.respond(fetch, session_id=7)


def test_later_requests_contain_only_changed_partitions() -> None:
    fetcher = AFetcher().reading(t0=5, t1=6)
    opened(fetcher)
    fetcher.core.seek(T1, 9)
    fetch = fetcher.fetch()
    assert (fetch.request.session_id, fetch.request.session_epoch) == (7, 1)
    assert partitions(fetch) == [1]
    assert fetch.offsets == {T0: 5, T1: 9}


def test_a_revoked_partition_is_forgotten() -> None:
    fetcher = AFetcher().reading(t0=5, t1=6)
    opened(fetcher)
    fetcher.core.assign([T0])
    (forgotten,) = fetcher.fetch().request.forgotten_topics_data
    assert forgotten.partitions == [1]


def test_a_new_session_after_a_disconnect_includes_all_partitions() -> None:
    fetcher = AFetcher().reading(t0=5, t1=6)
    opened(fetcher)
    fetcher.core.handle_disconnect(fetcher.fetch(), fetcher.now_ms)
    fetcher.now_ms += 100
    fetch = fetcher.fetch()
    assert (fetch.request.session_epoch, partitions(fetch)) == (0, [0, 1])


def test_the_final_request_closes_the_session() -> None:
    fetcher = AFetcher().reading(t0=5)
    assert fetcher.core.close_session_requests() == []
    opened(fetcher)
    (last,) = fetcher.core.close_session_requests()
    assert (last.request.session_id, last.request.session_epoch, last.request.max_wait_ms) == (7, -1, 0)
