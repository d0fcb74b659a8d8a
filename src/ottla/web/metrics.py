"""A service's `GET /metrics` response."""

from collections.abc import Iterable
from http import HTTPStatus

from ottla.host.process_metrics import process_families
from ottla.metrics.prometheus import CONTENT_TYPE, Family, lines
from ottla.web.messages import Response


def metrics_response(families: Iterable[Family]) -> Response:
    """Return `families` and this process's own metrics in Prometheus format."""
    text = "".join(lines([*families, *process_families()]))
    return Response(HTTPStatus.OK, text.encode(), CONTENT_TYPE)
