"""The clients' I/O-free logic: admin calls, the producer, the consumer and cluster metadata.

Nothing here opens a socket. Requests are described as `Call` objects, which `ottla.client.connecting`
executes, and `ClusterView` holds the metadata used to route them. The `admin`, `consumer` and `producer`
subpackages implement the protocol for each client.

The remaining modules cover record processing. `FailurePolicy` decides whether a failed record waits, is
retried or becomes a `DeadLetter`, and `Backlog` decides which record runs next.

Start reading at `call.py`.
"""
