"""The client side of a connection to a node: framing, TLS, authentication and back-off.

`ClientConnection` encodes requests and decodes responses without doing any I/O, and `Channel` runs it over
asyncio. Nodes use a `Dialer` to open channels to each other. The `tls` and `sasl` subpackages provide
encryption and authentication, and `probes` serves health checks and metrics.

Start reading at `channel.py`.
"""
