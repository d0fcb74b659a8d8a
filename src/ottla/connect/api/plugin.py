"""The base class for everything that a configuration can refer to by class name."""

from collections.abc import Mapping
from typing import ClassVar, Final

from ottla.config.key_rules import COMMENTS, KeyRules, applied, ignored, refused
from ottla.config.settings import Configurable, definitions

_COMMON_RULES: Final[KeyRules] = {
    **ignored(f"{start}*" for start in COMMENTS),
    **ignored(["confluent.*"]),  # the licence settings, including the licence topic's clients
    **refused("Use the plugin's own TLS settings. See docs/connect/settings.md.", "*ssl*", "*tls*"),
    **refused("To hide a field, use the transformation MaskField or ReplaceField.", "*mask*", "*encrypt*"),
    **refused("Fields can't be encrypted. Hide them with the transformation MaskField.", "csfle.enabled"),
    **ignored(["csfle.enabled=false"]),
}


class Plugin(Configurable):
    """A connector, converter, transformation or predicate. Its annotated attributes are its settings."""

    class_name: ClassVar[str]
    """The plugin's name in configurations.

    Default: `module.Class`. Kafka's own plugins use their Java names.
    """
    plugin_version: ClassVar[str] = "undefined"
    ignored_keys: ClassVar[tuple[str, ...]] = ()
    """Settings to ignore despite `refused_keys` and the typo check: names, patterns or `KEY=value`.

    These settings are listed in a single warning, along with any unknown settings.
    """
    refused_keys: ClassVar[Mapping[str, str]] = {}
    """Settings to reject, because ignoring them would affect data or security.

    Maps each setting name or pattern to advice for the user.
    """
    key_prefixes: ClassVar[tuple[str, ...]] = ()
    """Prefixes of the extra settings that a `from_properties` override reads.

    The REST API does not mask these settings.
    """

    def __init_subclass__(cls) -> None:
        super().__init_subclass__()
        if "class_name" not in vars(cls):
            cls.class_name = f"{cls.__module__}.{cls.__qualname__}"


def plugin_rules(plugin: type[Plugin], properties: Mapping[str, str]) -> KeyRules:
    """Return the rules that decide whether each of a plugin's settings is applied, ignored or rejected."""
    aliases = {
        definition.other_key: definition.key for definition in definitions(plugin) if definition.other_key
    }
    return {
        **_COMMON_RULES,
        **ignored(plugin.ignored_keys),
        **plugin.refused_keys,
        **applied(definition.key for definition in definitions(plugin)),
        **applied(f"{prefix}*" for prefix in plugin.key_prefixes),
        **applied(aliases),
        **ignored(alias for alias, key in aliases.items() if key in properties),
    }
