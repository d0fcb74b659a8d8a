"""Rejects the setting names of older plugin versions."""

from collections.abc import Mapping
from typing import ClassVar, Self

from ottla.config.config_exception import ConfigException
from ottla.connect.api.plugin import Plugin


class HasObsoleteKeys(Plugin):
    """A plugin whose obsolete settings must never be ignored, because some of them hide data.

    `refused_keys` only applies when a configuration is submitted. An older worker may have stored these
    settings, so they also keep the plugin from starting.
    """

    obsolete_keys: ClassVar[Mapping[str, str]] = {}
    """Maps each obsolete setting to the current one."""

    def __init_subclass__(cls) -> None:
        super().__init_subclass__()
        advice = {key: f"Use {current} instead." for key, current in cls.obsolete_keys.items()}
        cls.refused_keys = {**cls.refused_keys, **advice}

    @classmethod
    def from_properties(cls, properties: Mapping[str, str]) -> Self:
        for key in cls.obsolete_keys:
            if properties.get(key, "").strip():
                raise ConfigException(f"The setting {key} is obsolete. {cls.refused_keys[key]}")
        return super().from_properties(properties)
