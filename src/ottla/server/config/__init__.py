"""Kafka's configuration settings: their types, defaults and validation rules.

`definitions` describes every setting as a `ConfigKey`, and `support` records which settings Ottla ignores or
rejects. To see how a running broker uses them, start with `BrokerConfigs` in `broker_configs`. It merges
server.properties with the dynamic configuration, and exposes the result as `BrokerValues`. The `*_checks` and
`*_rules` modules validate values with the same error messages as Kafka, and `describing` builds the entries
for DescribeConfigs.
"""
