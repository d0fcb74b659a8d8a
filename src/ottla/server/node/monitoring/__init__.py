"""Serves a node's `/metrics`, `/health` and `/ready` endpoints.

Start reading at `endpoint.MetricsEndpoint`, which responds to the HTTP requests. `readiness.Readiness`
decides whether the node is ready, and `scrapes.Scrapes` collects the metrics in short time slices so that
clients aren't kept waiting. Most other modules supply the metric families for one part of the node.

These modules are imported on first use, to keep startup fast.
"""
