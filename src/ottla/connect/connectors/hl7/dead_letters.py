"""The dead letters that the MLLP connectors always have."""

from ottla.config.config_exception import ConfigException


def with_dead_letters(properties: dict[str, str], topic: str, reason: str) -> dict[str, str]:
    """Return the settings with `topic` as the default for dead letters.

    Raises ConfigException with `reason` if the settings switch dead letters off.
    """
    defaults = {"errors.tolerance": "all", "errors.deadletterqueue.topic.name": topic}
    for key in defaults.keys() & properties.keys():
        if properties[key].strip().lower() in ("", "none"):
            raise ConfigException(f"{reason}. Remove {key}.", key=key)
    return defaults | properties
