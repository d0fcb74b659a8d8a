"""Checks which partitions a fetch may read.

The ACLs can change while the request is waiting, so decisions are cached per ACL version.
"""

from collections import Counter
from collections.abc import Callable, Iterable

from ottla.protocol.authorization import CLUSTER, Operation
from ottla.server.core.replication.fetch_plan import FetchingFollower
from ottla.server.core.replication.fetch_sessions import RequestedPartition
from ottla.server.core.security.authorizer import StandardAuthorizer
from ottla.server.requests.context import RequestContext


def permission_check(
    authorizer: StandardAuthorizer,
    partitions: Iterable[RequestedPartition],
    follower: FetchingFollower | None,
    context: RequestContext,
) -> Callable[[RequestedPartition], bool]:
    """Return a function that checks whether the client may currently read a partition.

    The caller must have just authorized a follower.
    """
    if follower is not None:
        return _FollowerPermission(authorizer, context).may_read
    return _ConsumerPermissions(partitions, authorizer, context).may_read


class _FollowerPermission:
    """A follower's permission for the cluster, which covers every partition."""

    def __init__(self, authorizer: StandardAuthorizer, context: RequestContext) -> None:
        self._authorizer = authorizer
        self._context = context
        self._decisions = {authorizer.version: True}

    def may_read(self, _: RequestedPartition) -> bool:
        if (version := self._authorizer.version) not in self._decisions:
            self._decisions[version] = self._context.authorize(Operation.CLUSTER_ACTION, CLUSTER)
        return self._decisions[version]


class _ConsumerPermissions:
    """A consumer's permissions for the topics that it fetches."""

    def __init__(
        self,
        partitions: Iterable[RequestedPartition],
        authorizer: StandardAuthorizer,
        context: RequestContext,
    ) -> None:
        self._authorizer = authorizer
        self._context = context
        self._references = Counter([(partition.topic, partition.topic_id) for partition in partitions])
        self._decisions: dict[tuple[str, bytes, int], bool] = {}

    def may_read(self, requested: RequestedPartition) -> bool:
        name, topic_id = requested.topic, requested.topic_id
        if (key := (name, topic_id, self._authorizer.version)) not in self._decisions:
            # A session can hold topics that the request omits.
            count = self._references.get((name, topic_id), 1)
            self._decisions[key] = self._context.authorize_topic(
                Operation.READ, name, topic_id, references=count
            )
        return self._decisions[key]
