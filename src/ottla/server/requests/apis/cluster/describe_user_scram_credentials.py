"""DescribeUserScramCredentials (key 50): list users' SCRAM mechanisms, without secrets (KIP-554).

Versions: 0.

Errors, per user: RESOURCE_NOT_FOUND, DUPLICATE_RESOURCE.

Permission: DESCRIBE on the cluster.
"""

from collections import Counter

from ottla.java.hash_order import hash_order
from ottla.protocol.authorization import CLUSTER, Operation
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.describe_user_scram_credentials_request import (
    DescribeUserScramCredentialsRequest,
)
from ottla.protocol.wire.messages.describe_user_scram_credentials_response import (
    CredentialInfo,
    DescribeUserScramCredentialsResponse,
    DescribeUserScramCredentialsResult,
)
from ottla.server.core.metadata.scram import ScramKey, ScramMechanism
from ottla.server.requests.context import RequestContext


def describe_user_scram_credentials(
    request: DescribeUserScramCredentialsRequest, context: RequestContext
) -> DescribeUserScramCredentialsResponse:
    # Kafka's controllers advertise this API, but don't implement it.
    if context.listener.kind == "controller":
        return _refusal(request, ErrorCode.UNKNOWN_SERVER_ERROR)
    if not context.authorize(Operation.DESCRIBE, CLUSTER):
        return _refusal(request, ErrorCode.CLUSTER_AUTHORIZATION_FAILED)

    if request.users:
        occurrences = Counter(user.name for user in request.users)
    else:
        occurrences = Counter({key.user: 1 for key, _ in context.image.scram.sorted_items()})
    results = [_result(user, occurrences[user], context) for user in hash_order(occurrences)]
    return DescribeUserScramCredentialsResponse(results=results)


def _refusal(
    request: DescribeUserScramCredentialsRequest, code: ErrorCode
) -> DescribeUserScramCredentialsResponse:
    results = [_error_result("", code, None) for _ in request.users or ()]
    return DescribeUserScramCredentialsResponse(error_code=code, error_message=None, results=results)


def _result(user: str, occurrences: int, context: RequestContext) -> DescribeUserScramCredentialsResult:
    if occurrences > 1:
        reason = f"Cannot describe SCRAM credentials for the same user twice in a single request: {user}"
        return _error_result(user, ErrorCode.DUPLICATE_RESOURCE, reason)

    credentials = [
        (mechanism, context.image.scram.get(ScramKey(mechanism, user))) for mechanism in ScramMechanism
    ]
    infos = [
        CredentialInfo(mechanism=mechanism, iterations=credential.iterations)
        for mechanism, credential in credentials
        if credential is not None
    ]

    if not infos:
        reason = f"Attempt to describe a user credential that does not exist: {user}"
        return _error_result(user, ErrorCode.RESOURCE_NOT_FOUND, reason)
    return DescribeUserScramCredentialsResult(user=user, credential_infos=infos)


def _error_result(user: str, code: ErrorCode, reason: str | None) -> DescribeUserScramCredentialsResult:
    return DescribeUserScramCredentialsResult(user=user, error_code=code, error_message=reason)
