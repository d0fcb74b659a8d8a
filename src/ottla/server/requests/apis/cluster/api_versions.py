"""ApiVersions (key 18): list the APIs of this listener and the features of the cluster (KIP-35, KIP-584).

Versions: 3 adds features, except those whose lowest level is 0, because older clients refuse them; 4 includes
these features too; 5 can name the cluster and the node that the request is for (KIP-1242). Errors:
INVALID_REQUEST for a client software name or version with illegal characters, or if only one of cluster and
node is named; REBOOTSTRAP_REQUIRED if the request is for another broker. For an unknown version, the pipeline
returns UNSUPPORTED_VERSION in version 0. Permission: none.
"""

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.index import REQUESTS
from ottla.protocol.wire.messages.api_versions_request import ApiVersionsRequest
from ottla.protocol.wire.messages.api_versions_response import (
    ApiVersion,
    ApiVersionsResponse,
    FinalizedFeatureKey,
    SupportedFeatureKey,
)
from ottla.server.core.metadata.features import KRAFT_VERSION, SUPPORTED
from ottla.server.requests.context import RequestContext

_PRODUCE = REQUESTS["produce"].key
_LEGAL = frozenset("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-")


def api_versions(request: ApiVersionsRequest, context: RequestContext) -> ApiVersionsResponse:
    if context.version >= 3 and not (
        _is_legal(request.client_software_name) and _is_legal(request.client_software_version)
    ):
        raise ApiError(ErrorCode.INVALID_REQUEST)
    _check_destination(request, context)
    return ApiVersionsResponse(
        api_keys=[_range(key, *api.entry.versions) for key, api in sorted(context.apis.items())],
        supported_features=[
            SupportedFeatureKey(name=name, min_version=lowest, max_version=highest)
            for name, (lowest, highest) in sorted(SUPPORTED.items())
            if context.version >= 4 or lowest > 0
        ],
        finalized_features_epoch=context.image.provenance.offset,
        finalized_features=[
            FinalizedFeatureKey(name=name, max_version_level=level, min_version_level=level)
            for name, level in _finalized(context).items()
        ],
    )


def _check_destination(request: ApiVersionsRequest, context: RequestContext) -> None:
    """Raise ApiError if the request is for another broker. Controllers accept requests for any node."""
    if (request.cluster_id is None) != (request.node_id == -1):
        raise ApiError(ErrorCode.INVALID_REQUEST)
    if request.cluster_id is None or context.listener.kind == "controller":
        return
    if (request.cluster_id, request.node_id) != (context.cluster_id, context.node_id):
        raise ApiError(ErrorCode.REBOOTSTRAP_REQUIRED)


def _finalized(context: RequestContext) -> dict[str, int]:
    levels = context.image.features.finalized()
    if context.kraft_version > 0:
        levels[KRAFT_VERSION] = context.kraft_version
    return levels


def _range(key: int, lowest: int, highest: int) -> ApiVersion:
    # As in Kafka: old versions of librdkafka need Produce 0 to detect that a broker supports Produce
    # (KAFKA-18659).
    return ApiVersion(api_key=key, min_version=0 if key == _PRODUCE else lowest, max_version=highest)


def _is_legal(name: str) -> bool:
    return bool(name) and _LEGAL.issuperset(name) and name[0] not in ".-" and name[-1] not in ".-"
