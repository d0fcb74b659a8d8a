"""A log keeps at most two copies of its producer state, one of which is below the high watermark."""

from ottla.server.core.log.producers.copies import ProducerCopies
from ottla.server.core.log.producers.entry import ProducerEntry

PRODUCERS = {1: ProducerEntry(1)}


def copies_at(*offsets: int) -> ProducerCopies:
    """Take each copy just as the high watermark reaches the previous one."""
    copies = ProducerCopies()
    for high_watermark, offset in zip((0, *offsets), offsets, strict=False):
        copies.update(PRODUCERS, offset, high_watermark)
    return copies


def offsets_of(copies: ProducerCopies) -> list[int]:
    return [offset for offset in range(100) if copies.latest_between(offset, offset)]


def test_only_the_last_two_copies_are_kept() -> None:
    assert offsets_of(copies_at(10, 20, 30, 40)) == [30, 40]


def test_no_copy_is_replaced_while_the_high_watermark_is_stalled() -> None:
    copies = copies_at(10, 20)
    copies.update(PRODUCERS, 30, high_watermark=19)

    assert offsets_of(copies) == [10, 20]


def test_an_idle_log_is_copied_again_only_if_a_producer_has_expired() -> None:
    copies = copies_at(10)
    first = copies.latest_between(0, 10)

    copies.update(PRODUCERS, 10, high_watermark=10)
    assert copies.latest_between(0, 10) is first
    copies.update({}, 10, high_watermark=10)
    assert copies.latest_between(0, 10) == (10, ())


def test_a_truncation_keeps_the_copy_at_the_new_log_end() -> None:
    copies = copies_at(10, 20)
    copies.truncate_to(10)

    assert offsets_of(copies) == [10]
