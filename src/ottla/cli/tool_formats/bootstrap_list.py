"""Validates bootstrap lists (`ToolsUtils.validateBootstrapServer`)."""

from ottla.config.host_port import parse_host_port


def bootstrap_error(text: str) -> str | None:
    """Return Kafka's error message if a bootstrap list is invalid, or None if it is valid."""
    if not text.strip():
        return "Error while validating the bootstrap address\n"
    if not all(parse_host_port(word.lstrip()) for word in text.split(",")):
        return "Please provide valid host:port like host1:9091,host2:9092\n"
    return None
