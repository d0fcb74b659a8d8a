"""The error of queries."""


class QueryFailed(Exception):
    """The state can't be read, for example because no process has returned it in time."""
