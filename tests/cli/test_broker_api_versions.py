"""Tests for the output of kafka-broker-api-versions."""

from ottla.cli.tool_formats.api_versions import version_lines


def version_lines_of(**served: tuple[int, int]) -> list[str]:
    """Return the lines for these APIs: `k0=(0, 9)` is the API with key 0 in versions 0 to 9."""
    keys = {int(name[1:]): versions for name, versions in served.items()}
    return [line for line in version_lines(keys) if any(f"({key}): " in line for key in keys)]


def test_a_version_range_is_printed_with_the_usable_version() -> None:
    assert version_lines_of(k0=(0, 9)) == ["Produce(0): 0 to 9 [usable: 9]"]
    assert version_lines_of(k46=(0, 0)) == ["ListPartitionReassignments(46): 0 [usable: 0]"]


def test_the_highest_common_version_is_usable() -> None:
    assert version_lines_of(k12=(0, 99)) == ["Heartbeat(12): 0 to 99 [usable: 4]"]


def test_an_api_without_a_common_version_is_unusable() -> None:
    assert version_lines_of(k0=(90, 99)) == ["Produce(0): 90 to 99 [unusable: node too new]"]
    assert version_lines_of(k0=(0, 1)) == ["Produce(0): 0 to 1 [unusable: node too old]"]


def test_an_unknown_api_is_printed_with_its_key() -> None:
    assert version_lines_of(k999=(0, 2)) == ["UNKNOWN(999): 0 to 2"]


def test_apis_that_the_node_does_not_support_are_also_printed() -> None:
    lines = list(version_lines({}))
    assert "Produce(0): UNSUPPORTED" in lines
    assert not any(line.startswith("Vote(") for line in lines)
