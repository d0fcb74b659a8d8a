"""Group membership, through which an application's processes share its tasks (KIP-1071).

Start with `StreamsMember` in `member.py`, which implements the heartbeat protocol without I/O. `Membership`
sends its heartbeats to the coordinator, and `topology_message.py` describes the topology so that the
coordinator can create internal topics and assign tasks.
"""
