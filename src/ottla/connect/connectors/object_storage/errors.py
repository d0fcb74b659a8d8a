"""Translates `obstore` errors, most of which reveal their cause only in the message text."""

import re
from typing import Final

from obstore.exceptions import PermissionDeniedError, UnauthenticatedError

from ottla.connect import ConnectError, Retry

_CAUSES: Final = (
    re.compile(r"<Code>(\w+)</Code>"),
    re.compile(r": ([\w -]+ \(os error \d+\))"),
    re.compile(r"(status code: \d+)"),
    re.compile(r"\b(InvalidDnsNameError|ConnectionRefused|ConnectionReset|TimedOut|dns error)\b"),
)
_PERMANENT: Final = re.compile(r"status code: (?:3\d\d|40[0-5]|501)|without LOCATION|InvalidDnsNameError")
_PERMANENT_ON_DISK: Final = re.compile(r"\(os error (?:13|17|20|30)\)")
"""Matches permanent file system errors: no permission, a file instead of a directory, or a read-only disk."""
_TOO_LONG: Final = re.compile(r"\(os error 36\)|<Code>KeyTooLong")
_RETRIABLE: Final = ("RequestTimeout", "ExpiredToken", "IncompleteBody")
"""Error codes that can be retried even though they come with HTTP status 400."""
_ADVICE: Final = "Check the bucket or folder, store.url, the region, the credentials and their permissions."


def translated(error: Exception, action: str) -> ConnectError:
    """Return a Connect error that states only the cause of an `obstore` error.

    The original error quotes the request and the response.
    """
    text = str(error)
    if match := re.search(r"InvalidCertificate\(\s*(\w+)", text):
        return ConnectError(
            f"The store's certificate is not trusted: {match[1]}. Check ssl.truststore.location and the "
            "name in store.url."
        )

    cause = next((match[1] for pattern in _CAUSES if (match := pattern.search(text))), type(error).__name__)
    if _TOO_LONG.search(text):
        return ConnectError(f"A path is too long for the store: {cause}. Choose a shorter topics.dir.")

    is_denied = isinstance(error, PermissionDeniedError | UnauthenticatedError | PermissionError)
    if (is_denied or _PERMANENT.search(text) or _PERMANENT_ON_DISK.search(text)) and cause not in _RETRIABLE:
        return ConnectError(f"The store rejected a request to {action} objects: {cause}. {_ADVICE}")
    return Retry(f"The store can't {action} objects now: {cause}.")
