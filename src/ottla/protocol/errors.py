"""Apache Kafka 4.4's error codes (`Errors`), and the exceptions that represent them."""

from enum import IntEnum
from typing import Any

from ottla.protocol.error_texts import TEXTS


class ErrorCode(IntEnum):
    """All error codes in the Kafka protocol.

    Java: `Errors`.

    Example:
        ```python
        try:
            await admin.create_topic("vitals")
        except ApiError as error:
            if error.code is not ErrorCode.POLICY_VIOLATION:
                raise
            print("The cluster does not allow this topic:", error)
        ```
    """

    UNKNOWN_SERVER_ERROR = -1
    NONE = 0
    OFFSET_OUT_OF_RANGE = 1
    CORRUPT_MESSAGE = 2
    UNKNOWN_TOPIC_OR_PARTITION = 3
    INVALID_FETCH_SIZE = 4
    LEADER_NOT_AVAILABLE = 5
    NOT_LEADER_OR_FOLLOWER = 6
    REQUEST_TIMED_OUT = 7
    BROKER_NOT_AVAILABLE = 8
    REPLICA_NOT_AVAILABLE = 9
    MESSAGE_TOO_LARGE = 10
    STALE_CONTROLLER_EPOCH = 11
    OFFSET_METADATA_TOO_LARGE = 12
    NETWORK_EXCEPTION = 13
    COORDINATOR_LOAD_IN_PROGRESS = 14
    COORDINATOR_NOT_AVAILABLE = 15
    NOT_COORDINATOR = 16
    INVALID_TOPIC_EXCEPTION = 17
    RECORD_LIST_TOO_LARGE = 18
    NOT_ENOUGH_REPLICAS = 19
    NOT_ENOUGH_REPLICAS_AFTER_APPEND = 20
    INVALID_REQUIRED_ACKS = 21
    ILLEGAL_GENERATION = 22
    INCONSISTENT_GROUP_PROTOCOL = 23
    INVALID_GROUP_ID = 24
    UNKNOWN_MEMBER_ID = 25
    INVALID_SESSION_TIMEOUT = 26
    REBALANCE_IN_PROGRESS = 27
    INVALID_COMMIT_OFFSET_SIZE = 28
    TOPIC_AUTHORIZATION_FAILED = 29
    GROUP_AUTHORIZATION_FAILED = 30
    CLUSTER_AUTHORIZATION_FAILED = 31
    INVALID_TIMESTAMP = 32
    UNSUPPORTED_SASL_MECHANISM = 33
    ILLEGAL_SASL_STATE = 34
    UNSUPPORTED_VERSION = 35
    TOPIC_ALREADY_EXISTS = 36
    INVALID_PARTITIONS = 37
    INVALID_REPLICATION_FACTOR = 38
    INVALID_REPLICA_ASSIGNMENT = 39
    INVALID_CONFIG = 40
    NOT_CONTROLLER = 41
    INVALID_REQUEST = 42
    UNSUPPORTED_FOR_MESSAGE_FORMAT = 43
    POLICY_VIOLATION = 44
    OUT_OF_ORDER_SEQUENCE_NUMBER = 45
    DUPLICATE_SEQUENCE_NUMBER = 46
    INVALID_PRODUCER_EPOCH = 47
    INVALID_TXN_STATE = 48
    INVALID_PRODUCER_ID_MAPPING = 49
    INVALID_TRANSACTION_TIMEOUT = 50
    CONCURRENT_TRANSACTIONS = 51
    TRANSACTION_COORDINATOR_FENCED = 52
    TRANSACTIONAL_ID_AUTHORIZATION_FAILED = 53
    SECURITY_DISABLED = 54
    OPERATION_NOT_ATTEMPTED = 55
    KAFKA_STORAGE_ERROR = 56
    LOG_DIR_NOT_FOUND = 57
    SASL_AUTHENTICATION_FAILED = 58
    UNKNOWN_PRODUCER_ID = 59
    REASSIGNMENT_IN_PROGRESS = 60
    DELEGATION_TOKEN_AUTH_DISABLED = 61
    DELEGATION_TOKEN_NOT_FOUND = 62
    DELEGATION_TOKEN_OWNER_MISMATCH = 63
    DELEGATION_TOKEN_REQUEST_NOT_ALLOWED = 64
    DELEGATION_TOKEN_AUTHORIZATION_FAILED = 65
    DELEGATION_TOKEN_EXPIRED = 66
    INVALID_PRINCIPAL_TYPE = 67
    NON_EMPTY_GROUP = 68
    GROUP_ID_NOT_FOUND = 69
    FETCH_SESSION_ID_NOT_FOUND = 70
    INVALID_FETCH_SESSION_EPOCH = 71
    LISTENER_NOT_FOUND = 72
    TOPIC_DELETION_DISABLED = 73
    FENCED_LEADER_EPOCH = 74
    UNKNOWN_LEADER_EPOCH = 75
    UNSUPPORTED_COMPRESSION_TYPE = 76
    STALE_BROKER_EPOCH = 77
    OFFSET_NOT_AVAILABLE = 78
    MEMBER_ID_REQUIRED = 79
    PREFERRED_LEADER_NOT_AVAILABLE = 80
    GROUP_MAX_SIZE_REACHED = 81
    FENCED_INSTANCE_ID = 82
    ELIGIBLE_LEADERS_NOT_AVAILABLE = 83
    ELECTION_NOT_NEEDED = 84
    NO_REASSIGNMENT_IN_PROGRESS = 85
    GROUP_SUBSCRIBED_TO_TOPIC = 86
    INVALID_RECORD = 87
    UNSTABLE_OFFSET_COMMIT = 88
    THROTTLING_QUOTA_EXCEEDED = 89
    PRODUCER_FENCED = 90
    RESOURCE_NOT_FOUND = 91
    DUPLICATE_RESOURCE = 92
    UNACCEPTABLE_CREDENTIAL = 93
    INCONSISTENT_VOTER_SET = 94
    INVALID_UPDATE_VERSION = 95
    FEATURE_UPDATE_FAILED = 96
    PRINCIPAL_DESERIALIZATION_FAILURE = 97
    SNAPSHOT_NOT_FOUND = 98
    POSITION_OUT_OF_RANGE = 99
    UNKNOWN_TOPIC_ID = 100
    DUPLICATE_BROKER_REGISTRATION = 101
    BROKER_ID_NOT_REGISTERED = 102
    INCONSISTENT_TOPIC_ID = 103
    INCONSISTENT_CLUSTER_ID = 104
    TRANSACTIONAL_ID_NOT_FOUND = 105
    FETCH_SESSION_TOPIC_ID_ERROR = 106
    INELIGIBLE_REPLICA = 107
    NEW_LEADER_ELECTED = 108
    OFFSET_MOVED_TO_TIERED_STORAGE = 109
    FENCED_MEMBER_EPOCH = 110
    UNRELEASED_INSTANCE_ID = 111
    UNSUPPORTED_ASSIGNOR = 112
    STALE_MEMBER_EPOCH = 113
    MISMATCHED_ENDPOINT_TYPE = 114
    UNSUPPORTED_ENDPOINT_TYPE = 115
    UNKNOWN_CONTROLLER_ID = 116
    UNKNOWN_SUBSCRIPTION_ID = 117
    TELEMETRY_TOO_LARGE = 118
    INVALID_REGISTRATION = 119
    TRANSACTION_ABORTABLE = 120
    INVALID_RECORD_STATE = 121
    SHARE_SESSION_NOT_FOUND = 122
    INVALID_SHARE_SESSION_EPOCH = 123
    FENCED_STATE_EPOCH = 124
    INVALID_VOTER_KEY = 125
    DUPLICATE_VOTER = 126
    VOTER_NOT_FOUND = 127
    INVALID_REGULAR_EXPRESSION = 128
    REBOOTSTRAP_REQUIRED = 129
    STREAMS_INVALID_TOPOLOGY = 130
    STREAMS_INVALID_TOPOLOGY_EPOCH = 131
    STREAMS_TOPOLOGY_FENCED = 132
    SHARE_SESSION_LIMIT_REACHED = 133
    GROUP_DELETION_FAILED = 134
    STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED = 135
    CONTROLLER_ID_NOT_REGISTERED = 136

    @property
    def text(self) -> str:
        """Kafka's default message for this code."""
        return TEXTS[self.name]

    @property
    def retriable(self) -> bool:
        """Whether clients may retry the request."""
        return self in _RETRIABLE


NO_ERROR = ErrorCode.NONE
"""A fast alias for per-partition code paths, where looking up an enum member costs as much as a function
call."""


class KafkaError(Exception):
    """The base class for all errors from a cluster, a connection or a schema registry.

    Invalid arguments raise TypeError or ValueError instead, and a client that is not open raises
    RuntimeError.

    Java: `KafkaException`.
    """

    def __reduce__(self) -> tuple[Any, ...]:
        """Let `pickle` restore the error without `__init__`, whose parameters differ between classes."""
        return _restore, (type(self), self.args), vars(self)


def _restore(class_: type[KafkaError], args: tuple[Any, ...]) -> KafkaError:
    error = class_.__new__(class_)
    error.args = args
    return error


class ApiError(KafkaError):
    """A request failed with one of Kafka's error codes.

    As with OSError, the code selects the subclass: `ApiError(ErrorCode.TOPIC_ALREADY_EXISTS)` is a
    `TopicAlreadyExists`. Only commonly handled errors have their own class. For the others, check `code`.

    Java: `ApiException`.
    """

    def __new__(cls, code: object = None, message: str | None = None) -> "ApiError":
        class_ = _CLASSES.get(code, cls) if cls is ApiError else cls
        return super(ApiError, class_).__new__(class_)

    def __init__(self, code: ErrorCode, message: str | None = None) -> None:
        self.args = (code.text if message is None else message,)
        self.code = code
        """The error code from the response."""
        self.message = message

    def __init_subclass__(cls, codes: str = "") -> None:
        _CLASSES.update({ErrorCode[name]: cls for name in codes.split()})


_CLASSES: dict[object, type[ApiError]] = {}
"""The subclass for each error code that has one."""


class RequestTimedOut(ApiError, TimeoutError, codes="REQUEST_TIMED_OUT"):
    """A record or a change was not confirmed in time. It may still have been written.

    Java: `TimeoutException`.
    """


class ConnectionFailed(ApiError, codes="NETWORK_EXCEPTION"):
    """No broker can be reached. The message says why."""


class AuthenticationFailed(ApiError, codes="SASL_AUTHENTICATION_FAILED"):
    """The client or node rejected the credentials or a certificate.

    Another attempt with the same settings would fail again.

    Java: `AuthenticationException`.
    """


class AuthorizationFailed(
    ApiError,
    codes="TOPIC_AUTHORIZATION_FAILED GROUP_AUTHORIZATION_FAILED CLUSTER_AUTHORIZATION_FAILED "
    "TRANSACTIONAL_ID_AUTHORIZATION_FAILED DELEGATION_TOKEN_AUTHORIZATION_FAILED",
):
    """The ACLs do not allow the request. Java: `AuthorizationException`."""


class TopicAlreadyExists(ApiError, codes="TOPIC_ALREADY_EXISTS"):
    """A topic with this name already exists. Java: `TopicExistsException`."""


class UnknownTopicOrPartition(ApiError, codes="UNKNOWN_TOPIC_OR_PARTITION UNKNOWN_TOPIC_ID"):
    """The topic or the partition does not exist. Java: `UnknownTopicOrPartitionException`."""


class InvalidTopic(ApiError, codes="INVALID_TOPIC_EXCEPTION"):
    """The topic name is invalid. Java: `InvalidTopicException`."""


class InvalidConfiguration(
    ApiError, codes="INVALID_CONFIG INVALID_PARTITIONS INVALID_REPLICATION_FACTOR INVALID_REPLICA_ASSIGNMENT"
):
    """The cluster rejected a configuration, partition count or replica assignment.

    Java: `InvalidConfigurationException`.
    """


class RecordTooLarge(ApiError, codes="MESSAGE_TOO_LARGE RECORD_LIST_TOO_LARGE"):
    """A record exceeds the producer's `max_request_size` or the topic's `max.message.bytes`.

    Java: `RecordTooLargeException`.
    """


class RecordRejected(ApiError, codes="INVALID_RECORD INVALID_TIMESTAMP"):
    """The topic rejected the record, for example because the topic is compacted and the record has no key.

    Java: `InvalidRecordException`.
    """


class ProducerFenced(ApiError, codes="PRODUCER_FENCED"):
    """A newer producer has the same `transactional_id`. Close this producer.

    Java: `ProducerFencedException`.
    """


class CommitFailed(
    ApiError,
    codes="ILLEGAL_GENERATION UNKNOWN_MEMBER_ID REBALANCE_IN_PROGRESS FENCED_MEMBER_EPOCH STALE_MEMBER_EPOCH",
):
    """The group has rebalanced, so the partitions may belong to another consumer now.

    Java: `CommitFailedException`.
    """


class FencedInstanceId(ApiError, codes="FENCED_INSTANCE_ID UNRELEASED_INSTANCE_ID"):
    """Another consumer has the same `group_instance_id`. Close this consumer.

    Java: `FencedInstanceIdException`.
    """


class GroupNotFound(ApiError, codes="GROUP_ID_NOT_FOUND"):
    """The group does not exist, or is of another type. Java: `GroupIdNotFoundException`."""


class GroupNotEmpty(ApiError, codes="NON_EMPTY_GROUP GROUP_SUBSCRIBED_TO_TOPIC"):
    """The group still has members, which must be stopped first. Java: `GroupNotEmptyException`."""


_RETRIABLE = frozenset(
    {
        ErrorCode.CORRUPT_MESSAGE,
        ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
        ErrorCode.LEADER_NOT_AVAILABLE,
        ErrorCode.NOT_LEADER_OR_FOLLOWER,
        ErrorCode.REQUEST_TIMED_OUT,
        ErrorCode.REPLICA_NOT_AVAILABLE,
        ErrorCode.NETWORK_EXCEPTION,
        ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
        ErrorCode.COORDINATOR_NOT_AVAILABLE,
        ErrorCode.NOT_COORDINATOR,
        ErrorCode.NOT_ENOUGH_REPLICAS,
        ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
        ErrorCode.NOT_CONTROLLER,
        ErrorCode.CONCURRENT_TRANSACTIONS,
        ErrorCode.KAFKA_STORAGE_ERROR,
        ErrorCode.FETCH_SESSION_ID_NOT_FOUND,
        ErrorCode.INVALID_FETCH_SESSION_EPOCH,
        ErrorCode.LISTENER_NOT_FOUND,
        ErrorCode.FENCED_LEADER_EPOCH,
        ErrorCode.UNKNOWN_LEADER_EPOCH,
        ErrorCode.OFFSET_NOT_AVAILABLE,
        ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE,
        ErrorCode.ELIGIBLE_LEADERS_NOT_AVAILABLE,
        ErrorCode.ELECTION_NOT_NEEDED,
        ErrorCode.UNSTABLE_OFFSET_COMMIT,
        ErrorCode.THROTTLING_QUOTA_EXCEEDED,
        ErrorCode.UNKNOWN_TOPIC_ID,
        ErrorCode.INCONSISTENT_TOPIC_ID,
        ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR,
        ErrorCode.SHARE_SESSION_NOT_FOUND,
        ErrorCode.INVALID_SHARE_SESSION_EPOCH,
        ErrorCode.SHARE_SESSION_LIMIT_REACHED,
    }
)
