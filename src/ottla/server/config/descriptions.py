"""Human-readable setting descriptions, for DescribeConfigs and the documentation."""

import tomllib
from collections.abc import Mapping
from functools import cache
from importlib.resources import files
from typing import Final

from ottla.server.config import support
from ottla.server.config.kafka_definitions import TOPIC_SYNONYMS

_UNITS: Final = {1: "", 60_000: ", in minutes", 3_600_000: ", in hours"}


@cache
def descriptions() -> Mapping[str, Mapping[str, str]]:
    """Return the descriptions in descriptions.toml, keyed by section and then by setting name.

    If a broker setting supplies the default for a topic setting, the broker setting's description refers to
    the topic setting.
    """
    sections = tomllib.loads(files(__package__).joinpath("descriptions.toml").read_text(encoding="utf-8"))
    defaults = {
        broker: f"The default `{topic}` for topics that don't set it{_UNITS[factor]}"
        for topic, synonyms in TOPIC_SYNONYMS.items()
        if topic in sections["topic"]
        for broker, factor in synonyms
    }
    return sections | {"broker": defaults | sections["broker"]}


@cache
def limitations() -> Mapping[str, str]:
    """Return an explanation for each setting that Ottla ignores or rejects."""
    verdicts = {
        "Has no effect": (
            support.BROKER_IGNORED,
            support.GROUP_IGNORED,
            support.CLIENT_METRICS_IGNORED,
        ),
        "Can't be set": (support.BROKER_UNSUPPORTED,),
    }
    return {
        name: f"{verdict}: {reason}"
        for verdict, tables in verdicts.items()
        for reasons in tables
        for reason, names in reasons.items()
        for name in names
    }
