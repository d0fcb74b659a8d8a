"""The console's configuration."""

import re
from collections.abc import Mapping
from dataclasses import field
from pathlib import Path
from typing import Final, Self

from ottla.config.config_exception import ConfigException, invalid
from ottla.config.key_rules import applied, ignored, prefixed
from ottla.config.settings import setting, with_prefix
from ottla.overview.records.masking.masking import DisplayMasks
from ottla.web.config import TLS_RULES, ServiceConfig

_SERVICE_RULES: Final = TLS_RULES | applied(["basic.auth.user.info"]) | ignored(["ssl.*"])


class ConsoleConfig(ServiceConfig):
    """The console's settings, which are documented in docs/operations/console.md."""

    title = "The console"
    client_prefix = "kafka."
    other_keys = (
        applied(["show.*"])
        | {"mask.*": "List the fields to show instead, as in show.TOPIC=ward,PV1-2."}
        | ignored(["kafka.*", "ssl.*"])
        | prefixed(_SERVICE_RULES, "connect.", "schema.registry.")
        # Reject unknown settings. Silently ignoring `hide.patients`, for example, would leave data unmasked.
        | {"*": "Kafka client settings begin with `kafka.`."}
    )

    listeners: list[str] = setting(default=["http://localhost:9021"])
    bootstrap_servers: list[str] = setting(default=["localhost:9092"], key="kafka.bootstrap.servers")
    base_path: str = ""
    host_names: list[str] = setting(default=[])
    sso_token_header: str = ""
    sso_logout_url: str = "/oauth2/sign_out"
    is_read_only: bool = setting(default=False, key="read.only")
    audit_file: Path | None = None
    audit_topic: str = ""
    connect_url: list[str] = setting(default=[])
    schema_registry_url: list[str] = setting(default=[])
    masks: DisplayMasks = field(init=False)

    def __post_init__(self) -> None:
        self.base_path = self.base_path.rstrip("/")
        if not re.fullmatch(r"(/[\w~-][\w.~-]*)*", self.base_path, re.ASCII):
            raise invalid("base.path", self.base_path, "A base path has the form /console")

        if not re.fullmatch(r"[\w-]*", self.sso_token_header, re.ASCII):
            advice = "Use the name of a header, such as X-Forwarded-Access-Token"
            raise invalid("sso.token.header", self.sso_token_header, advice)
        if not re.fullmatch(r"(/|https?://)[!-~]*", self.sso_logout_url):
            raise invalid(
                "sso.logout.url", self.sso_logout_url, "Use a URL, or a path such as /oauth2/sign_out"
            )

        for key, urls in (
            ("connect.url", self.connect_url),
            ("schema.registry.url", self.schema_registry_url),
        ):
            if not all(re.fullmatch(r"https?://[^@\s]+", url) for url in urls):
                raise ConfigException(f"{key} must have the form http://HOST:PORT, without credentials.")

    @classmethod
    def from_properties(cls, properties: Mapping[str, str]) -> Self:
        config = super().from_properties(properties)
        stripped = config.properties = {key: value.strip() for key, value in config.properties.items()}

        try:
            config.masks = DisplayMasks(with_prefix(stripped, "show."))
        except ValueError as error:
            raise ConfigException(f"Invalid masking: {error}.") from None
        return config
