"""The admin client's requests, with one module per subject.

The functions here don't perform any I/O. They return a `Call`, which bundles a request with the node to send
it to and a function that reads the response. Pass it to `Cluster.call` to get the result.

For a typical example, see `topics.py`.
"""
