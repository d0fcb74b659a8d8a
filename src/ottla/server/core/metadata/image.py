"""The metadata image: the immutable state of a cluster at one offset of the metadata log."""

from typing import NamedTuple

from ottla.server.core.metadata.acls import AclsImage
from ottla.server.core.metadata.brokers import BrokersImage
from ottla.server.core.metadata.client_quotas import ClientQuotasImage
from ottla.server.core.metadata.configs import ConfigsImage
from ottla.server.core.metadata.controllers import ControllersImage
from ottla.server.core.metadata.delegation_tokens import DelegationTokensImage
from ottla.server.core.metadata.features import FeaturesImage
from ottla.server.core.metadata.producer_ids import NONE_GIVEN
from ottla.server.core.metadata.scram import ScramImage
from ottla.server.core.metadata.topics import TopicsImage
from ottla.server.core.state_machine.maps import PersistentMap


class Provenance(NamedTuple):
    """The log position of the last record included in an image."""

    offset: int = -1
    epoch: int = -1
    timestamp_ms: int = -1


class MetadataImage(NamedTuple):
    """An immutable snapshot of all the cluster's metadata.

    The fields are persistent data structures, so successive images share whatever hasn't changed.
    """

    provenance: Provenance = Provenance()
    features: FeaturesImage = FeaturesImage()
    brokers: BrokersImage = BrokersImage()
    controllers: ControllersImage = PersistentMap()
    topics: TopicsImage = TopicsImage()
    configs: ConfigsImage = ConfigsImage()
    client_quotas: ClientQuotasImage = PersistentMap()
    next_producer_id: int = NONE_GIVEN
    acls: AclsImage = PersistentMap()
    scram: ScramImage = PersistentMap()
    delegation_tokens: DelegationTokensImage = PersistentMap()

    @property
    def metadata_version(self) -> int:
        """The finalized metadata.version. Must not be used with an empty image."""
        level = self.features.metadata_version
        assert level is not None, "the first record of every metadata log is its metadata.version"
        return level


EMPTY = MetadataImage()
