"""One connection to a node: framing, TLS, login and back-off."""
