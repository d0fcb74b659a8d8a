"""Each peer has at most one request in flight, with a timeout and a backoff after failures."""

from ottla.server.core.raft.connections import Connections
from ottla.server.core.raft.voters import Node

PEER, OTHER = Node(2, "h", 1), Node(3, "h", 2)


def connections() -> Connections:
    return Connections(request_timeout_ms=100, retry_backoff_ms=20)


def test_a_peer_is_busy_until_it_responds() -> None:
    peers = connections()
    asked = peers.start_request(PEER, 0)
    assert (peers.busy_until(2, 10), peers.busy_until(3, 10)) == (100, None)
    assert peers.peer_of(asked) == 2
    peers.finish(asked, 50, succeeded=True)
    assert peers.busy_until(2, 50) is None
    assert peers.peer_of(asked) is None


def test_no_request_is_sent_to_a_failed_peer_during_the_backoff() -> None:
    peers = connections()
    peers.finish(peers.start_request(PEER, 0), 50, succeeded=False)
    assert peers.is_backing_off(2, 69)
    assert peers.busy_until(2, 69) == 70
    assert not peers.is_backing_off(2, 70)
    assert peers.busy_until(2, 70) is None


def test_a_late_response_is_ignored_after_the_next_request() -> None:
    peers = connections()
    asked = peers.start_request(PEER, 0)
    assert not peers.has_timed_out(2, 99)
    assert peers.has_timed_out(2, 100)
    again = peers.start_request(PEER, 100)
    assert (peers.peer_of(asked), peers.peer_of(again)) == (None, 2)


def test_the_earliest_request_timeout_across_peers_is_tracked() -> None:
    peers = connections()
    assert peers.in_flight_until(0) is None
    peers.start_request(PEER, 0)
    peers.start_request(OTHER, 30)
    assert (peers.in_flight_until(50), peers.in_flight_until(100)) == (100, 130)


def test_a_reset_makes_all_peers_ready_and_ignores_earlier_responses() -> None:
    peers = connections()
    asked = peers.start_request(PEER, 0)
    peers.finish(peers.start_request(OTHER, 0), 1, succeeded=False)
    peers.reset_all()
    assert [peers.busy_until(node, 2) for node in (2, 3)] == [None, None]
    assert peers.peer_of(asked) is None
