"""Checks which settings of a connector and its helper plugins are applied, ignored or rejected."""

import re
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from typing import Final

from ottla.config.config_exception import ConfigException
from ottla.config.key_rules import KeyRules, applied, classify_keys, ignored, prefixed
from ottla.config.settings import definitions, with_prefix
from ottla.connect.api.connector import Connector, Source
from ottla.connect.api.converter import Converter
from ottla.connect.api.plugin import Plugin, plugin_rules
from ottla.connect.api.transformation import Predicate, Transformation
from ottla.connect.config.connector_config import CONVERTERS, SinkConfig, SourceConfig
from ottla.connect.config.plugins import Plugins, UnknownPlugin
from ottla.connect.tasks.clients import CLIENTS

_HELPER_PREFIXES: Final = ("transforms.", "predicates.", *(f"{converter}." for converter in CONVERTERS))
_COMMON_RULES: Final[KeyRules] = {
    **ignored(["topic", "topics"]),  # don't report either one as a typo of the other
    **applied(f"{prefix}*" for prefix in _HELPER_PREFIXES),
    **applied(f"{client}.override.*" for client in CLIENTS),
    **{f"{client}.ssl.*": f"Use {client}.override.ssl.*." for client in CLIENTS},
}


def check_connector_keys(
    connector: type[Connector], properties: Mapping[str, str], plugins: Plugins
) -> list[str]:
    """Return the ignored keys. Raises ConfigException if any key is rejected."""
    refusals, ignored_keys = classify_connector_keys(connector, properties, plugins)
    if refusals:
        raise ConfigException(" ".join(refusals.values()))
    return ignored_keys


def classify_connector_keys(
    connector: type[Connector], properties: Mapping[str, str], plugins: Plugins
) -> tuple[dict[str, str], list[str]]:
    """Return an error message for each rejected key, and a list of the ignored keys."""
    is_source = issubclass(connector, Source)
    common = [definition.key for definition in definitions(SourceConfig if is_source else SinkConfig)]
    common += ["topic.creation.*"] if is_source else []
    rules = _COMMON_RULES | plugin_rules(connector, properties) | applied(common)

    unclaimed = {key: text for key, text in properties.items() if key.startswith(_HELPER_PREFIXES)}
    own = {key: text for key, text in properties.items() if key not in unclaimed}
    refusals, ignored_keys = classify_keys(connector.__name__, own, rules)

    # Try the longest prefix first, because the aliases `a` and `a.b` both match `transforms.a.b.type`.
    for prefix, kind, class_key in sorted(_helpers(properties), key=lambda helper: -len(helper[0])):
        claimed = {key: unclaimed.pop(key) for key in list(unclaimed) if key.startswith(prefix)}
        with suppress(UnknownPlugin):  # value validation reports unknown plugins
            plugin = plugins.find(kind, properties.get(class_key, "").strip())
            rules = plugin_rules(plugin, with_prefix(claimed, prefix))
            rules |= applied(["predicate", "negate"] if kind is Transformation else [])
            rules = prefixed(rules, prefix) | applied([class_key])
            more_refusals, more_ignored = classify_keys(plugin.__name__, claimed, rules)
            refusals |= more_refusals
            ignored_keys += more_ignored
    return refusals | _unlisted_transformations(unclaimed), [*ignored_keys, *unclaimed]


def _unlisted_transformations(unclaimed: Mapping[str, str]) -> dict[str, str]:
    """Reject each transformation that would never run, because it may be there to hide something."""
    return {
        key: f"The transformation {found[1]} would never run. Add {found[1]} to transforms, or remove {key}."
        for key, text in unclaimed.items()
        if (found := re.fullmatch(r"transforms\.([^.]+)\.type", key)) and text.strip()
    }


def _helpers(properties: Mapping[str, str]) -> Iterator[tuple[str, Callable[..., Plugin], str]]:
    """Yield the prefix, kind and class key of each converter, transformation and predicate in use."""
    for key in CONVERTERS:
        if properties.get(key, "").strip():
            yield f"{key}.", Converter, key
    for chain, kind in (("transforms", Transformation), ("predicates", Predicate)):
        for alias in filter(None, map(str.strip, properties.get(chain, "").split(","))):
            yield f"{chain}.{alias}.", kind, f"{chain}.{alias}.type"
