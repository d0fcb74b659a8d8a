"""The read-only cluster checks that `ottla status` and the console share."""

from dataclasses import replace

from ottla.client.connecting.cluster import Cluster
from ottla.overview.brokers import broker_with_controller
from ottla.overview.cluster.fetching import fetch_cluster
from ottla.overview.cluster.high_watermarks import watch_high_watermarks
from ottla.overview.cluster.setup import fetch_setup
from ottla.overview.cluster.state import ClusterState
from ottla.overview.cluster.unchosen_retention import fetch_expiring_topics
from ottla.overview.disks import survey_disks


async def diagnose(cluster: Cluster) -> ClusterState:
    """Fetch a cluster's state, and check its setup, disks and writes. Raises ApiError or CallTimedOut."""
    state = await fetch_cluster(cluster)
    if state.lacks_controller and (broker := await broker_with_controller(cluster, state.responding)):
        # The first broker can't reach the controllers, so its metadata may be stale. Ask a broker that can
        # reach them.
        informed = Cluster([(broker.host, broker.port)], cluster.settings)
        try:
            state = replace(await fetch_cluster(informed), bootstrap=cluster.address)
            return await _with_checks(informed, state)
        finally:
            await informed.close()
    return await _with_checks(cluster, state)


async def _with_checks(cluster: Cluster, state: ClusterState) -> ClusterState:
    setup = await fetch_setup(cluster, state)
    survey = await survey_disks(cluster, state.responding)
    return replace(
        state,
        setup=setup,
        disk_survey=survey,
        expiring_topics=await fetch_expiring_topics(cluster, state, survey),
        writes=await watch_high_watermarks(cluster, state),
    )
