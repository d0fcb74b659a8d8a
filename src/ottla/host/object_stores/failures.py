"""Explains obstore's errors. They quote the request and the response, and name their cause only in text."""

import re
from typing import Final, Literal, NamedTuple

from ottla.host.ports import StoreUnavailable

Action = Literal["read", "write", "list", "delete"]

_RESPONSE_CAUSES: Final = (
    r"<Code>([\w.]+)</Code>",
    r"\(code: (\w+)\)",
    r"(status code: \d+)",
    "(without LOCATION|invalid multipart response)",
)
_OTHER_CAUSES: Final = (
    r"(InvalidCertificate\(\s*\w+)",
    r"(/latest/api/token)",  # without keys, obstore asks the machine's metadata service
    r": ([\w -]+ \(os error \d+\))",
    r"\b(InvalidDnsNameError|ConnectionRefused|ConnectionReset|TimedOut|dns error)\b",
)
_PERMANENT: Final = re.compile(
    r"status code: (?:3\d\d|40[0-5]|501)|without LOCATION|\(code: AccessDenied\)"
    r"|InvalidDnsNameError|InvalidCertificate|\(os error (?:13|17|20|30|36)\)"
)
"""Matches what a retry can't change. The numbers at the end are errors about a directory's permissions and
paths."""
_TRANSIENT: Final = ("RequestTimeout", "ExpiredToken", "IncompleteBody", "NoSuchUpload")
"""Error codes that can be retried, although their status says otherwise."""
_PERMISSIONS: Final[dict[Action, str]] = {
    "read": "s3:GetObject, and s3:ListBucket, without which a missing object counts as forbidden",
    "write": "s3:PutObject",
    "list": "s3:ListBucket",
    "delete": "s3:DeleteObject",
}
_ADVICE: Final = {
    "AccessDenied|status code: 403": "The credentials need {permissions}.",
    "InvalidAccessKeyId|SignatureDoesNotMatch|InvalidToken|ExpiredToken|status code: 401": "Check {keys}.",
    "/latest/api/token": "No credentials were found. Set {keys}.",
    "NoSuchBucket|InvalidBucketName": "Check the bucket's name, or create the bucket.",
    "PermanentRedirect|AuthorizationHeaderMalformed|without LOCATION": "Set {region} to the bucket's region.",
    "RequestTimeTooSkewed": "Correct this machine's clock.",
    "InvalidObjectState": "An object has been archived. Restore it, and remove the rule that archives it.",
    "NotImplemented|status code: 501": "The server must support If-None-Match and SHA-256 checksums.",
    r"KMS\..*": "Check the bucket's encryption key, and the permission to use it.",
    "SlowDown.*|status code: 429": "The server is limiting the request rate.",
    r".*QuotaExceeded|.*StorageFull|status code: 507|.*os error 28\)": "Free some space in the store.",
    r"KeyTooLong.*|.*os error 36\)": "Choose a shorter {prefix}.",
    r".*os error (13|17|20|30)\)": "Check the directory's mount and permissions.",
    "InternalError|ServiceUnavailable|invalid multipart.*|status code: 5..": (
        "The server has a problem of its own."
    ),
    "InvalidCertificate.*": (
        "Check the certificate's names and dates. For a private CA, set {trust} to its PEM file."
    ),
    r"Connection.*|TimedOut|.*[Dd]ns.*|.*os error.*|status code: 400": "Check {endpoint} and the network.",
}
"""The advice for the first pattern that matches a cause."""


class SettingNames(NamedTuple):
    """What the user must change to configure a bucket."""

    endpoint: str = "AWS_ENDPOINT_URL"
    region: str = "AWS_REGION"
    keys: str = "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
    trust: str = "SSL_CERT_FILE"
    prefix: str = "prefix"


class StoreFailure(StoreUnavailable):
    """A failed request. The message never contains the object's key or any credentials."""

    def __init__(
        self, store: str, cause: str, advice: str = "", *, is_transient: bool = True, is_response: bool = True
    ) -> None:
        super().__init__(f"The store {store} can't be used: {cause}. {advice}".rstrip())
        self.is_transient = is_transient
        self.is_response = is_response
        """Whether the server was reached."""


def explain(error: Exception, store: str, action: Action, names: SettingNames) -> StoreFailure:
    text = str(error)
    response = _first_match(_RESPONSE_CAUSES, text)
    cause = response or _first_match(_OTHER_CAUSES, text) or type(error).__name__
    cause = re.sub(r"\(\s*(\w+)$", r" (\1)", cause)  # a certificate error spans several lines
    advice = next((advice for pattern, advice in _ADVICE.items() if re.fullmatch(pattern, cause)), "")

    is_permanent = isinstance(error, ValueError | PermissionError) or _PERMANENT.search(text) is not None
    return StoreFailure(
        store,
        cause,
        advice.format(permissions=_PERMISSIONS[action], **names._asdict()),
        is_transient=cause in _TRANSIENT or not is_permanent,
        is_response=response is not None,
    )


def _first_match(patterns: tuple[str, ...], text: str) -> str | None:
    return next((found[1] for pattern in patterns if (found := re.search(pattern, text))), None)
