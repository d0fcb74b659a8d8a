"""Configuration errors."""


class ConfigException(ValueError):
    """Raised for an invalid configuration, using Kafka's error message.

    `key` names the offending setting if the message doesn't already mention it.

    Java: `ConfigException`.

    Example:
        ```python
        raise ConfigException("A user needs a password.", key="password")
        ```
    """

    def __init__(self, text: str, key: str | None = None) -> None:
        super().__init__(text)
        self.key = key
        self.hint = ""
        """A hint about a possible cause, such as a misspelt key."""

    @property
    def sentence(self) -> str:
        """The message to show to users, including the key to change and any hint.

        :meta private:
        """
        text = str(self)
        if self.key is not None and self.key not in text:
            text = f"{text.removesuffix('.')}. Change {self.key}."
        return f"{text.removesuffix('.')}. {self.hint}" if self.hint else text


class RequirementFailed(ConfigException):
    """An invalid combination of values.

    Clients see the message with the prefix `requirement failed: `, which Scala's `require` adds in Kafka.
    """


def invalid(name: str, value: object, message: str | None = None) -> ConfigException:
    """Return the exception to raise when the setting `name` has an invalid value."""
    text = f"Invalid value {format_java_value(value)} for configuration {name}"
    return ConfigException(text if message is None else f"{text}: {message}")


def format_java_value(value: object) -> str:
    """Format a parsed value like Java's `toString`, for error messages."""
    if value is None:
        return "null"
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, tuple):
        return "[" + ", ".join(format_java_value(item) for item in value) + "]"
    if isinstance(value, float):
        from ottla.java.double import format_double

        return format_double(value)
    return str(value)
