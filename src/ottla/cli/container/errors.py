"""The error that ends a container's set-up."""


class CannotSetUp(Exception):
    """Raised when a variable is invalid or a file is missing.

    The message is the one that Kafka's image prints, followed by a remedy.
    """
