"""Tasks of Kafka Streams applications: which ones a topology has, and how they are assigned (KIP-1071).

Nothing here depends on the state of a group. The commands of members are in `streams`.
"""
