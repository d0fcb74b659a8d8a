"""The `GET /metrics` endpoint. Its totals don't name any subjects, so every user may read them."""

from collections import Counter

from ottla.metrics.prometheus import counter, gauge
from ottla.registry.store import Store
from ottla.web.messages import Request, Response
from ottla.web.metrics import metrics_response


async def get_metrics(store: Store, responses: Counter[tuple[str, int]], _: Request) -> Response:
    """Return this instance's metrics. `responses` counts the responses by route and status."""
    is_current = await store.reader.refresh()
    versions = [len(store.state.versions(subject)) for subject in store.state.subjects()]
    return metrics_response(
        [
            gauge("ottla_registry_kafka_reachable", "1 if the registry can read its topic.", is_current),
            gauge("ottla_registry_subjects", "Subjects that are not deleted.", sum(map(bool, versions))),
            gauge("ottla_registry_versions", "Versions that are not deleted.", sum(versions)),
            counter(
                "ottla_registry_requests_total",
                "Requests of users who have logged in.",
                [({"route": route, "status": status}, n) for (route, status), n in sorted(responses.items())],
            ),
        ]
    )
