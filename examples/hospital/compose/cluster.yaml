# Overrides for Ottla's six-node cluster. The brokers hold patient data and don't require a login, so they must only be
# reachable from this machine.

x-tier: &tier {KAFKA_OTTLA_REMOTE_LOG_STORAGE_URL: /files/tier}
# All brokers share this volume for the older vital signs. It is mounted at /files, which the image's user can write to.
x-volumes: &volumes ["tier:/files"]

x-variables: &variables
  <<: *tier
  KAFKA_LOG_SEGMENT_BYTES: "1073741824" # use large segments, because tiered segment metadata never expires
  KAFKA_AUTO_CREATE_TOPICS_ENABLE: "false"
  # By default, Kafka deletes a group's offsets once it has been empty for a week, and billing would then bill everyone
  # again.
  KAFKA_OFFSETS_RETENTION_MINUTES: "2147483647"
  # Lets the console draw the monitoring service's topology.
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
