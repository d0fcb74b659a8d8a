"""All planted bugs."""

from tests.sim.planted import (
    chains,
    client_api,
    clients,
    controllers,
    fetching,
    groups,
    keeping,
    logs,
    metadata,
    quorum,
    replicas,
    replication,
    security,
    serving,
    shares,
    streams,
    transaction_anomalies,
    transactions,
)
from tests.sim.planted.planting import PlantedBug

ALL: tuple[PlantedBug, ...] = (
    *logs.BUGS,
    *replication.BUGS,
    *fetching.BUGS,
    *groups.BUGS,
    *metadata.BUGS,
    *quorum.BUGS,
    *replicas.BUGS,
    *controllers.BUGS,
    *serving.BUGS,
    *keeping.BUGS,
    *transactions.BUGS,
    *transaction_anomalies.BUGS,
    *chains.BUGS,
    *clients.BUGS,
    *client_api.BUGS,
    *security.BUGS,
    *streams.BUGS,
    *shares.BUGS,
)
