"""The errors of queries."""


class QueryFailed(Exception):
    """The state can't be read, for example because no process responded in time.

    Java: `InvalidStateStoreException`.
    """


class Unavailable(QueryFailed):
    """A process can't answer now. Retry later, or ask another process."""
