"""The Kafka protocol, and the definitions that clients and nodes share.

The `wire` subpackage encodes and decodes requests and responses, and `records` implements the record batch
format. The modules at this level define the common vocabulary: start with `errors` for error codes and
exceptions, and `ids` for identifiers such as `TopicPartition`.
"""
