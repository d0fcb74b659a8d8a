"""Lists the connector plug-ins installed in Kafka Connect, and validates their settings."""

from collections.abc import Mapping

from msgspec import Struct, field

from ottla.console.watching.services import RestService


class Plugin(Struct, frozen=True):
    """An installed connector class. Its `type` is `source` or `sink`."""

    class_name: str = field(name="class")
    type: str = "unknown"

    @property
    def short_name(self) -> str:
        return self.class_name.rpartition(".")[2]


class Definition(Struct):
    """A plug-in's definition of a setting. The Java equivalent is `ConfigKeyInfo`."""

    type: str = "STRING"
    required: bool = False
    default_value: str | None = None
    importance: str = "MEDIUM"
    documentation: str | None = None
    group: str | None = None


class Value(Struct):
    """The result of validating a setting. The Java equivalent is `ConfigValueInfo`."""

    name: str
    recommended_values: list[str | None] = []
    errors: list[str | None] = []


class Setting(Struct):
    """A validated setting (Java's `ConfigInfo`). `definition` is None for an undeclared setting."""

    definition: Definition | None = None
    value: Value | None = None


class _Validation(Struct):
    configs: list[Setting]


async def fetch_plugins(connect: RestService) -> list[Plugin]:
    """Return each connector class once, even if several versions are installed. Raises HttpError."""
    # This request can be slow, because the worker may need to import the plug-ins.
    plugins = await connect.call("GET", "connector-plugins", is_slow=True)
    return sorted(connect.decode(plugins, set[Plugin]), key=lambda plugin: plugin.short_name)


async def validate(connect: RestService, config: Mapping[str, object]) -> list[Setting]:
    """Validate a configuration, and return all settings of its `connector.class`. Raises HttpError."""
    plugin = config.get("connector.class", "")
    result = await connect.call("PUT", "connector-plugins", plugin, "config", "validate", body=config)
    return connect.decode(result, _Validation).configs


async def fetch_errors(connect: RestService, config: Mapping[str, object]) -> dict[str, str]:
    """Return a configuration's validation errors, keyed by setting name. Raises HttpError."""
    return {
        setting.value.name: "\n".join(filter(None, setting.value.errors))
        for setting in await validate(connect, config)
        if setting.value and setting.value.errors
    }
