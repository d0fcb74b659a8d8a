"""Opens a bucket on S3 or a compatible server, for backups, standbys, tiered storage and the S3 sink."""

import os
from collections.abc import Callable, Mapping
from datetime import timedelta
from typing import Any, Final
from urllib.parse import unquote

from obstore.exceptions import BaseError
from obstore.store import S3Store

from ottla.host.object_stores.bucket import PART_BYTES, Bucket
from ottla.host.object_stores.failures import SettingNames, StoreFailure
from ottla.host.proxies import add_this_machine_to_no_proxy

_ENDPOINT_VARIABLES: Final = ("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL", "AWS_ENDPOINT")
"""The variables that name the server, in order of precedence."""
_RETRY_S: Final = 30


def open_bucket(
    url: str,
    options: Mapping[str, str],
    *,
    names: SettingNames | None = None,
    client_options: Mapping[str, object] = {},
    credentials: Callable[[], Any] | None = None,
    part_bytes: int = PART_BYTES,
    retry_s: float = _RETRY_S,
) -> Bucket:
    """Return the objects at `s3://BUCKET/PREFIX`. Raises StoreFailure.

    Args:
        options: obstore's options. Those that aren't given come from the `AWS_*` variables.
        names: The names that error messages use for the settings.
        credentials: Returns the credentials for a request, instead of the keys in `options`.
    """
    names = names or _names_of(options)
    config: dict[str, Any] = {"checksum_algorithm": "SHA256", **options}  # Object Lock requires a checksum

    # obstore merges its options with the environment one by one, and prefers the variable for S3 alone.
    endpoints = [config.pop("endpoint", None), *map(os.environ.get, _ENDPOINT_VARIABLES)]
    if endpoint := next(filter(None, endpoints), "").rstrip("/"):
        config["aws_endpoint_url_s3"] = endpoint
    if credentials := credentials or _own_keys(options):
        config["skip_signature"] = False

    bucket, _, prefix = url.removeprefix("s3://").partition("/")
    client: Any = {"allow_http": endpoint.startswith("http:"), "timeout": "120s", **client_options}

    def new_store(retry_s: float) -> S3Store:
        return S3Store(
            bucket,
            prefix=unquote(prefix).strip("/") or None,
            config=config,  # type: ignore[arg-type]
            client_options=client,
            retry_config={
                "max_retries": 1_000 if retry_s else 0,
                "retry_timeout": timedelta(seconds=retry_s),
            },
            credential_provider=credentials,
        )

    add_this_machine_to_no_proxy()
    try:
        store = new_store(0)
        uploads = new_store(retry_s) if retry_s else store
    except (BaseError, ValueError) as error:
        advice = f"Check the URL, {names.endpoint}, {names.keys}."
        raise StoreFailure(url, type(error).__name__, advice, is_transient=False) from None
    return Bucket(store, url, names, uploads=uploads, part_bytes=part_bytes, retry_s=retry_s)


def _own_keys(options: Mapping[str, str]) -> Callable[[], Any] | None:
    """Return a provider of the given keys, because obstore would add the environment's session token."""
    if not {"access_key_id", "secret_access_key"} <= options.keys():
        return None
    keys = {name: options[name] for name in ("access_key_id", "secret_access_key")}
    return lambda: {**keys, "token": options.get("session_token"), "expires_at": None}


def _names_of(options: Mapping[str, str]) -> SettingNames:
    given = {"endpoint": "endpoint", "region": "region", "access_key_id": "keys"}
    return SettingNames(
        **{name: f"the configured {name}" for option, name in given.items() if option in options}
    )
