from itertools import product

import pytest

from ottla.connect.connectors.mqtt.topics import Route, check_filter, check_name, overlap


@pytest.mark.parametrize(
    ("route", "name", "target"),
    [
        ("ward/{bed}/{sign} -> vitals.{sign}:{bed}", "ward/7/pulse", ("vitals.pulse", "7")),
        ("ward/+/pulse -> pulse", "ward/7/pulse", ("pulse", "ward/7/pulse")),
        ("ward/{bed}/# -> all:bed {bed}", "ward/7", ("all", "bed 7")),
        ("ward/{bed}/# -> all:{bed}", "ward/7/a/b", ("all", "7")),
        ("# -> all", "a/b", ("all", "a/b")),
        ("{a}/{b} -> t.{a}:{b}", "presión alta/{a}", ("t.presi_n_alta", "{a}")),
        ("ward/{bed} -> beds", "ward/7/pulse", None),
        ("ward/# -> beds", "wards", None),
        ("a.b -> beds", "axb", None),
    ],
)
def test_a_route_maps_a_name_to_a_topic_and_a_key(route: str, name: str, target: object) -> None:
    assert Route(route).apply(name) == target


@pytest.mark.parametrize(
    "text",
    [
        "a",
        "a ->",
        "-> t",
        "a/{x}y -> t",
        "{x}/{x} -> t",
        "{x} -> {y}",
        "{x} -> t:{x",
        "a -> t/u",
        "$share/g/a -> t",
    ],
)
def test_an_invalid_route_is_rejected(text: str) -> None:
    with pytest.raises(ValueError, match=r"\w"):
        Route(text)


@pytest.mark.parametrize("text", ["", "a/#/b", "a+", "a/b#", "$share/g", "$share/+/a", "a\0"])
def test_an_invalid_filter_is_rejected(text: str) -> None:
    with pytest.raises(ValueError, match=r"\w"):
        check_filter(text)


@pytest.mark.parametrize(
    "name", ["", "a/+", "#", "$SYS/a", "a\n", "\udc80", "\uffff", "/" * 200, "é" * 32_768], ids=range(9)
)
def test_a_name_that_would_make_the_server_disconnect_is_rejected(name: str) -> None:
    with pytest.raises(ValueError, match="It must"):
        check_name(name)


def test_devices_cannot_choose_topics_that_collide_in_kafka() -> None:
    route = Route("ward/{sign} -> vitals.{sign}:{sign}")
    assert route.apply("ward/a.b") == ("vitals.a_b", "a.b")
    assert route.apply("ward/a_b") == ("vitals.a_b", "a_b")


def test_filters_overlap_if_a_topic_matches_both() -> None:
    names = ["/".join(each) for count in (1, 2, 3) for each in product("ab", repeat=count)]
    filters = ["#", "+", "a", "b", "a/#", "b/#", "a/+", "+/b", "a/a", "+/a/#", "a/+/b", "+/+/a"]
    matches = {each: set(filter(Route(f"{each} -> t").apply, names)) for each in filters}
    for first, second in product(filters, repeat=2):
        assert overlap(first, f"$share/g/{second}") == bool(matches[first] & matches[second])
    assert not overlap("#", "$SYS/#")
