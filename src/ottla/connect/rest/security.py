"""Sets up TLS and authentication for a worker's REST API, and rejects unsafe configurations."""

import os
import socket
from dataclasses import replace
from pathlib import Path
from typing import Final

from ottla.config.config_exception import ConfigException, invalid
from ottla.connect.config.worker_config import WorkerConfig
from ottla.net.jaas_file import login_modules
from ottla.web.http_client import HttpClient
from ottla.web.listeners import Listener
from ottla.web.service import Service
from ottla.web.setup import http_service
from ottla.web.tls import peer_context, tls_settings

_BASIC_AUTH: Final = "org.apache.kafka.connect.rest.basic.auth.extension.BasicAuthSecurityRestExtension"
_OWN_LOGINS: Final = "rest.password.file, or listeners.https.ssl.client.auth=required"
_OPT_OUT: Final = "If a proxy protects the worker, set rest.behind.proxy=true."


def rest_service(config: WorkerConfig, key: str = "listeners") -> Service:
    """Build the HTTP service for `listeners` or `admin.listeners`. Raises ConfigException."""
    service = replace(
        http_service(config, key, tls_prefix=f"{key}.https.", password_file=_password_file(config)),
        name="The REST interface",
        host_names=[(config.rest_advertised_host_name or "").lower()],
    )
    for listener in service.listeners:
        if (lacks := service.missing_protection(listener)) and not config.rest_behind_proxy:
            tls_advice = f"Use https://, and set {key}.https.ssl.keystore.location. " * ("TLS" in lacks)
            login_advice = f"Set {_OWN_LOGINS}. " * (service.authenticator is None)
            raise ConfigException(
                f"The listener {listener.url} is open to other machines, so it needs {lacks}. "
                f"{tls_advice}{login_advice}For this machine only, "
                f"set {key}=http://localhost:{listener.port}. {_OPT_OUT}"
            )

    methods = [method.upper() for method in config.access_control_allow_methods]
    return replace(service, allowed_methods=methods) if methods else service


def advertised_url(config: WorkerConfig, listeners: list[Listener]) -> str:
    """Return the URL to advertise to other workers. Raises ConfigException."""
    scheme = config.rest_advertised_listener
    candidates = [listener for listener in listeners if scheme in (None, listener.scheme)]
    if not candidates and not config.rest_behind_proxy:
        raise invalid("rest.advertised.listener", scheme, "No listener uses this protocol")

    listener = min(candidates or listeners, key=lambda listener: listener.is_local)
    host = config.rest_advertised_host_name or (socket.getfqdn() if listener.is_wildcard else listener.host)
    return Listener(scheme or listener.scheme, host, config.rest_advertised_port or listener.port).url


def build_worker_client(config: WorkerConfig, service: Service) -> HttpClient:
    """Return an HTTP client for calling other workers, using the listener's key store and trust store."""
    tls = peer_context(tls_settings(config.properties, "listeners.https."))
    return HttpClient(tls, allows_plain=service.authenticator is None or config.rest_behind_proxy)


def _password_file(config: WorkerConfig) -> Path | None:
    for name in config.rest_extension_classes:
        if name != _BASIC_AUTH:
            raise invalid("rest.extension.classes", name, f"The only supported extension is {_BASIC_AUTH}")
    if config.rest_password_file is not None or not config.rest_extension_classes:
        return config.rest_password_file

    match login_modules("KafkaConnect", os.environ):
        case [module] if module.name.endswith(".PropertyFileLoginModule") and "file" in module.options:
            return Path(module.options["file"])
    raise ConfigException(
        "BasicAuthSecurityRestExtension needs a JAAS file in KAFKA_OPTS whose section KafkaConnect has one "
        "PropertyFileLoginModule with the option `file`. Or set rest.password.file."
    )
