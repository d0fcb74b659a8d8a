"""The exceptions that queries raise."""


class QueryFailed(Exception):
    """The state can't be read, for example because no process responded in time.

    Java: `InvalidStateStoreException`.
    """


class Unavailable(QueryFailed):
    """A process can't serve the query right now. Retry later, or ask another process."""
