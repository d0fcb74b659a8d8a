"""Handlers for the metadata quorum's APIs, and for the requests that brokers send to controllers.

Most of them only check the sender's permission, and then pass the request to the Raft core (as `vote` does)
or to the active controller (as `broker_heartbeat` does). The exception is `envelope`, which unwraps a request
that a broker has forwarded and runs it through the pipeline.
"""
