"""Handlers for the share group APIs (KIP-932).

Consumers use `share_group_heartbeat`, `share_fetch` and `share_acknowledge`, and administrators use the
`*_share_group_offsets` APIs. Brokers use the `*_share_group_state` APIs to read and write a group's progress
at the share coordinator.
"""
