"""Models Kafka Streams tasks and assigns them to members (KIP-1071).

Nothing here depends on a group's state. The commands that handle members' requests are in `streams`.
"""
