"""AlterUserScramCredentials (51): set and remove users' SCRAM credentials (`ScramControlManager`)."""

from typing import NamedTuple

from ottla.java.hash_order import hash_order
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.scram import ITERATIONS_MAX, ITERATIONS_MIN
from ottla.protocol.wire.messages.alter_user_scram_credentials_request import (
    AlterUserScramCredentialsRequest,
    ScramCredentialDeletion,
    ScramCredentialUpsertion,
)
from ottla.protocol.wire.messages.alter_user_scram_credentials_response import (
    AlterUserScramCredentialsResponse,
    AlterUserScramCredentialsResult,
)
from ottla.protocol.wire.messages.remove_user_scram_credential_record import RemoveUserScramCredentialRecord
from ottla.server.core.controller.context import ControllerContext, message_of
from ottla.server.core.metadata import metadata_version
from ottla.server.core.metadata.record import MetadataRecord
from ottla.server.core.metadata.scram import ScramKey, ScramMechanism, credential_record

Alteration = ScramCredentialDeletion | ScramCredentialUpsertion


class AlterUserScramCredentials(NamedTuple):
    """Change at most one credential per user. An error for one user does not affect other users."""

    request: AlterUserScramCredentialsRequest

    def decide(self, context: ControllerContext) -> AlterUserScramCredentialsResponse:
        removed: dict[str, MetadataRecord] = {}
        stored: dict[str, MetadataRecord] = {}
        errors: dict[str, ApiError] = {}

        for alteration in _alterations(self.request):
            user = alteration.name
            if user in errors:
                continue
            try:
                if removed.pop(user, None) or stored.pop(user, None):
                    reason = "A user credential cannot be altered twice in the same request"
                    raise ApiError(ErrorCode.DUPLICATE_RESOURCE, reason)
                if isinstance(alteration, ScramCredentialDeletion):
                    removed[user] = _removal(alteration, context)
                else:
                    stored[user] = _credential(alteration, context)
            except ApiError as error:
                errors[user] = error

        context.write(*(removed[user] for user in hash_order(removed)))
        context.write(*(stored[user] for user in hash_order(stored)))

        succeeded = [_result(user) for changed in (removed, stored) for user in hash_order(changed)]
        failed = [_result(user, errors[user]) for user in hash_order(errors)]
        return AlterUserScramCredentialsResponse(results=[*succeeded, *failed])

    def refused(self, error: ApiError) -> AlterUserScramCredentialsResponse:
        users = {alteration.name for alteration in _alterations(self.request)}
        return AlterUserScramCredentialsResponse(results=[_result(user, error) for user in sorted(users)])


def _alterations(request: AlterUserScramCredentialsRequest) -> list[Alteration]:
    return [*request.deletions, *request.upsertions]


def _removal(deletion: ScramCredentialDeletion, context: ControllerContext) -> MetadataRecord:
    key = _checked_key(deletion, context)
    if key not in context.image.scram:
        reason = "Attempt to delete a user credential that does not exist"
        raise ApiError(ErrorCode.RESOURCE_NOT_FOUND, reason)
    return MetadataRecord(RemoveUserScramCredentialRecord(name=key.user, mechanism=key.mechanism), 0)


def _credential(upsertion: ScramCredentialUpsertion, context: ControllerContext) -> MetadataRecord:
    key = _checked_key(upsertion, context)
    if upsertion.iterations < ITERATIONS_MIN:
        raise ApiError(ErrorCode.UNACCEPTABLE_CREDENTIAL, "Too few iterations")
    if upsertion.iterations > ITERATIONS_MAX:
        raise ApiError(ErrorCode.UNACCEPTABLE_CREDENTIAL, "Too many iterations")

    record = credential_record(key, upsertion.salted_password, upsertion.salt, upsertion.iterations)
    return MetadataRecord(record, 0)


def _checked_key(alteration: Alteration, context: ControllerContext) -> ScramKey:
    """Return the user and mechanism to alter. Raises ApiError if either is invalid."""
    if context.level < metadata_version.SCRAM:
        reason = "The current metadata.version does not support SCRAM"
        raise ApiError(ErrorCode.UNSUPPORTED_VERSION, reason)
    if not alteration.name:
        raise ApiError(ErrorCode.UNACCEPTABLE_CREDENTIAL, "Username must not be empty")

    try:
        return ScramKey(ScramMechanism(alteration.mechanism), alteration.name)
    except ValueError:
        raise ApiError(ErrorCode.UNSUPPORTED_SASL_MECHANISM, "Unknown SCRAM mechanism") from None


def _result(user: str, error: ApiError | None = None) -> AlterUserScramCredentialsResult:
    if error is None:
        return AlterUserScramCredentialsResult(user=user, error_message=None)
    return AlterUserScramCredentialsResult(user=user, error_code=error.code, error_message=message_of(error))
