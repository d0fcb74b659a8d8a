"""Dead-letter queue defaults for the MLLP connectors, which can't run without such a queue."""

from ottla.config.config_exception import ConfigException


def with_dead_letters(properties: dict[str, str], topic: str, reason: str) -> dict[str, str]:
    """Return the settings with dead letters enabled. `topic` is the default dead-letter topic.

    Raises ConfigException, citing `reason`, if the settings disable dead letters.
    """
    defaults = {"errors.tolerance": "all", "errors.deadletterqueue.topic.name": topic}
    for key in defaults.keys() & properties.keys():
        if properties[key].strip().lower() in ("", "none"):
            raise ConfigException(f"{reason}. Remove {key}.", key=key)
    return defaults | properties
