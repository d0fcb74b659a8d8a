"""Handlers for the APIs that describe and administer the cluster.

These cover topics, configuration, features, nodes, ACLs, quotas and credentials. Most of the APIs that
describe something are answered from the node's metadata image, while most of those that change something are
forwarded to the active controller. `metadata` and `create_topics` are typical examples.
"""
