"""Fields that Ottla adds to Kafka's messages. They are tagged, so other programs skip them (KIP-482).

Ottla's clients must request a response's fields explicitly. All other clients receive the same bytes as they
would from Apache Kafka.
"""

from typing import Any, Final

FIELDS: Final[dict[str, list[dict[str, Any]]]] = {
    "ListGroupsRequest": [
        {
            "name": "IncludeLastRebalance",
            "type": "bool",
            "taggedVersions": "3+",
            "tag": 10000,
            "ignorable": True,
        },
        {
            "name": "IncludeEarlierRebalancesOf",
            "type": "[]string",
            "taggedVersions": "3+",
            "tag": 10001,
            "ignorable": True,
        },
        {
            "name": "IncludeAbandoned",
            "type": "bool",
            "taggedVersions": "3+",
            "tag": 10002,
            "ignorable": True,
        },
    ],
    "ListedGroup": [
        {
            "name": "LastRebalanceMs",
            "type": "int64",
            "taggedVersions": "3+",
            "tag": 10000,
            "default": "-1",
            "ignorable": True,
        },
        {
            "name": "LastRebalanceReason",
            "type": "string",
            "taggedVersions": "3+",
            "tag": 10001,
            "ignorable": True,
        },
        {
            "name": "EarlierRebalancesMs",
            "type": "[]int64",
            "taggedVersions": "3+",
            "tag": 10002,
            "ignorable": True,
        },
        {
            "name": "EarlierRebalanceReasons",
            "type": "[]string",
            "taggedVersions": "3+",
            "tag": 10003,
            "ignorable": True,
        },
        {
            "name": "IsAbandoned",
            "type": "bool",
            "taggedVersions": "3+",
            "tag": 10004,
            "ignorable": True,
        },
        {
            "name": "AbandonedTopics",
            "type": "[]string",
            "taggedVersions": "3+",
            "tag": 10005,
            "ignorable": True,
        },
    ],
    "ListOffsetsRequest": [
        {
            "name": "IncludeHistoryCheck",
            "type": "bool",
            "taggedVersions": "8+",
            "tag": 10000,
            "ignorable": True,
        },
        {
            "name": "IncludeProducers",
            "type": "bool",
            "taggedVersions": "8+",
            "tag": 10001,
            "ignorable": True,
        },
    ],
    "ListOffsetsPartitionResponse": [
        {
            "name": "HasUnreadableHistory",
            "type": "bool",
            "taggedVersions": "8+",
            "tag": 10000,
            "ignorable": True,
        },
        {
            "name": "Producers",
            "type": "bytes",
            "taggedVersions": "8+",
            "tag": 10001,
            "ignorable": True,
        },
    ],
    "DescribeLogDirsRequest": [
        {
            "name": "IncludeDamage",
            "type": "bool",
            "taggedVersions": "2+",
            "tag": 10000,
            "ignorable": True,
        },
    ],
    "DescribeLogDirsPartition": [
        {
            "name": "DamagedOffset",
            "type": "int64",
            "taggedVersions": "2+",
            "tag": 10000,
            "default": "-1",
            "ignorable": True,
        },
    ],
    "DescribeConfigsRequest": [
        {
            "name": "IncludeRetentionRule",
            "type": "bool",
            "taggedVersions": "4+",
            "tag": 10000,
            "ignorable": True,
        },
    ],
    "DescribeConfigsResponse": [
        {
            "name": "SparesSmallPartitions",
            "type": "bool",
            "taggedVersions": "4+",
            "tag": 10000,
            "ignorable": True,
        },
    ],
    "RemoteLogSegmentMetadataRecord": [
        {
            "name": "LastWriteMs",
            "type": "int64",
            "taggedVersions": "0+",
            "tag": 10000,
            "default": "-1",
            "ignorable": True,
        },
    ],
}
"""The added fields, by struct name."""


def extended(struct: str, fields: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """Return a struct's fields, followed by any that Ottla adds."""
    return fields + FIELDS.get(struct, [])
