"""Tests for text formatting. They need no broker, so they also run on the oldest supported Python."""

from ottla.console.rendering.language import Language


def test_times_in_a_report_are_marked_up_and_the_rest_is_escaped() -> None:
    assert Language("en").with_times("<b> waits since 2026-03-01 08:00:00 UTC.") == (
        '&lt;b&gt; waits since <time datetime="2026-03-01T08:00:00Z">2026-03-01 08:00:00 UTC</time>.'
    )
