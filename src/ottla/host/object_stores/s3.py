"""An `ObjectStore` backed by a bucket on S3 or a compatible server.

We call obstore's blocking API in threads, because its asynchronous API can crash a process that exits soon
afterwards.
"""

import os
import re
from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from datetime import timedelta
from functools import partial
from typing import Any, Final

from obstore.exceptions import AlreadyExistsError, BaseError
from obstore.store import S3Store

from ottla.host.object_stores.threads import consume_in_thread, run_in_daemon_thread
from ottla.host.ports import StoreUnavailable
from ottla.host.proxies import add_this_machine_to_no_proxy

_CAUSES: Final = (
    r"<Code>(\w+)</Code>",
    r"(status code: \d+)",
    r"\b(InvalidCertificate|ConnectionRefused|ConnectionReset|TimedOut|dns error)\b",
)
"""Patterns that extract the cause from obstore's long error messages."""
_CHECK_ACCESS: Final = (
    "Check the bucket, and AWS_ENDPOINT_URL, AWS_REGION, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY."
)
_CHECK_TRUST: Final = (
    "Check the certificate's names and dates. For a private CA, set SSL_CERT_FILE to its PEM file."
)
_AFTER_THE_END: Final = "status code: 416"
"""The error for a range that starts beyond the end of the object."""


class S3Objects:
    """The objects at `s3://BUCKET/PREFIX`."""

    def __init__(self, url: str, options: Mapping[str, str]) -> None:
        """`options` go to obstore, and override the `AWS_*` variables. Raises StoreUnavailable."""
        self._url = url
        with self._using():
            self._bucket = _open_bucket(url, options)

    async def put(self, key: str, parts: AsyncIterator[bytes]) -> None:
        def upload(content: Iterator[bytes]) -> None:
            with self._using():
                self._bucket.put(key, content, max_concurrency=2)

        await consume_in_thread(parts, upload)

    async def create(self, key: str, content: bytes | bytearray) -> bool:
        with self._using(), suppress(AlreadyExistsError):
            await run_in_daemon_thread(
                partial(self._bucket.put, key, content, mode="create", use_multipart=False)
            )
            return True
        return await self.get(key) == content  # a retry may find what our own first attempt wrote

    async def get(self, key: str, positions: range | None = None) -> bytes | None:
        def download() -> bytes:
            if positions is None:
                return bytes(self._bucket.get(key).bytes())
            try:
                return bytes(self._bucket.get_range(key, start=positions.start, end=positions.stop))
            except BaseError as error:
                if _AFTER_THE_END in str(error):
                    return b""
                raise

        with self._using(), suppress(FileNotFoundError):
            return await run_in_daemon_thread(download)
        return None

    async def names(self, directory: str) -> list[str]:
        def keys() -> Iterator[str]:
            if directory:  # page by page, because a directory can hold 500,000 objects
                yield from (entry["path"] for page in self._bucket.list(directory) for entry in page)
            else:
                listing = self._bucket.list_with_delimiter()
                yield from listing["common_prefixes"]
                yield from (entry["path"] for entry in listing["objects"])

        names = (key.removeprefix(f"{directory}/").partition("/")[0] for key in keys())
        with self._using():
            return await run_in_daemon_thread(lambda: sorted(set(names)))

    async def delete(self, keys: Sequence[str]) -> None:
        with self._using():
            await run_in_daemon_thread(partial(self._bucket.delete, keys))

    @contextmanager
    def _using(self) -> Iterator[None]:
        """Translate obstore's errors into a short StoreUnavailable that doesn't leak credentials."""
        try:
            yield
        except (BaseError, OSError, ValueError) as error:
            causes = (found[1] for pattern in _CAUSES if (found := re.search(pattern, str(error))))
            cause = next(causes, type(error).__name__)
            advice = _CHECK_TRUST if cause == "InvalidCertificate" else _CHECK_ACCESS
            raise StoreUnavailable(f"The store {self._url} can't be used: {cause}. {advice}") from None


def _open_bucket(url: str, options: Mapping[str, str]) -> S3Store:
    settings: dict[str, Any] = dict(options)
    endpoint = (
        settings.get("endpoint") or os.environ.get("AWS_ENDPOINT_URL") or os.environ.get("AWS_ENDPOINT", "")
    )

    add_this_machine_to_no_proxy()
    return S3Store.from_url(
        url,
        checksum_algorithm="SHA256",  # with object lock, Amazon S3 requires a checksum
        client_options={"allow_http": endpoint.startswith("http:"), "timeout": "120s"},
        retry_config={"max_retries": 5, "retry_timeout": timedelta(seconds=30)},
        **settings,
    )
