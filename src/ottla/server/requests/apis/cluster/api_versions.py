"""ApiVersions (key 18): list this listener's APIs and the cluster's features (KIP-35, KIP-584).

Versions: v3 adds features, but omits those whose minimum level is 0, because older clients reject them; v4
includes those too; v5 lets a request name the cluster and node that it is meant for (KIP-1242).

Errors: INVALID_REQUEST if the client's software name or version contains illegal characters, or if the
request names the cluster without the node or vice versa; REBOOTSTRAP_REQUIRED if the request is meant for
another broker. If the request's version is unknown, the pipeline returns UNSUPPORTED_VERSION in a v0
response.

Permission: none.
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
    """Raise ApiError if the request is meant for another broker. Controllers skip this comparison."""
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
    # Advertise Produce v0 as Kafka does, because old librdkafka versions need it to detect that a broker
    # supports Produce at all (KAFKA-18659).
    return ApiVersion(api_key=key, min_version=0 if key == _PRODUCE else lowest, max_version=highest)


def _is_legal(name: str) -> bool:
    return bool(name) and _LEGAL.issuperset(name) and name[0] not in ".-" and name[-1] not in ".-"
