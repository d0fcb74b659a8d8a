# Changes to Ottla's cluster of six. Its brokers have patients' data and no login, so only this machine may reach them.

x-tier: &tier {KAFKA_OTTLA_REMOTE_LOG_STORAGE_URL: /files/tier}
# All brokers share the volume with the older vital signs. The image lets its user write to /files.
x-volumes: &volumes ["tier:/files"]

x-variables: &variables
  <<: *tier
  KAFKA_LOG_SEGMENT_BYTES: "1073741824" # the metadata of tiered segments never expires
  KAFKA_AUTO_CREATE_TOPICS_ENABLE: "false"
  # By default, Kafka forgets a group after a week without members. Billing would then bill everyone again.
  KAFKA_OFFSETS_RETENTION_MINUTES: "2147483647"
  # Lets the console draw the steps of monitoring.
  KAFKA_GROUP_STREAMS_TOPOLOGY_DESCRIPTION_PLUGIN_CLASS: org.apache.kafka.server.streams.InMemoryTopologyDescriptionPlugin

services:
  controller-1: {environment: *tier}
  controller-2: {environment: *tier}
  controller-3: {environment: *tier}
  broker-1:
    ports: !override ["127.0.0.1:29092:9092"]
    volumes: *volumes
    environment: *variables
  broker-2:
    ports: !override ["127.0.0.1:39092:9092"]
    volumes: *volumes
    environment: *variables
  broker-3:
    ports: !override ["127.0.0.1:49092:9092"]
    volumes: *volumes
    environment: *variables

volumes:
  tier:
