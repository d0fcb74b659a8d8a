"""Internal topics, and the rules for topic names."""

GROUP_METADATA_TOPIC = "__consumer_offsets"
TRANSACTION_STATE_TOPIC = "__transaction_state"
SHARE_GROUP_STATE_TOPIC = "__share_group_state"
METADATA_TOPIC = "__cluster_metadata"
REMOTE_LOG_METADATA_TOPIC = "__remote_log_metadata"
_INTERNAL = frozenset({GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC, SHARE_GROUP_STATE_TOPIC})
NAME_LENGTH_MAX = 249
_LEGAL = frozenset("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-")


def is_internal(topic: str) -> bool:
    """Return whether the topic belongs to a coordinator, in which case clients must not write to it."""
    return topic in _INTERNAL


def topic_name_error(topic: str) -> str | None:
    """Return Kafka's message for an invalid topic name (`Topic.validate`), or None."""
    if not topic:
        return "Topic name is invalid: the empty string is not allowed"
    if topic in (".", ".."):
        return f"Topic name is invalid: '{topic}' is not allowed"
    if len(topic) > NAME_LENGTH_MAX:
        return (
            f"Topic name is invalid: the length of '{topic}' is longer than the max allowed length "
            f"{NAME_LENGTH_MAX}"
        )
    if not _LEGAL.issuperset(topic):
        return (
            f"Topic name is invalid: '{topic}' contains one or more characters other than "
            f"ASCII alphanumerics, "
            "'.', '_' and '-'"
        )
    return None


def collision_key(topic: str) -> str:
    """Return a key shared by topic names that collide in metrics, which treat `.` and `_` alike."""
    return topic.replace(".", "_")
