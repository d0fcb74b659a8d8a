# Overrides for Ottla's six-node cluster.

x-tier: &tier {KAFKA_OTTLA_REMOTE_LOG_STORAGE_URL: /files/tier}

x-controller: &controller
  environment:
    <<: *tier
    KAFKA_MIN_INSYNC_REPLICAS: 2 # the controllers store this setting for the whole cluster when they first start

x-broker: &broker
  # All brokers share this volume for the older vital signs. It is mounted at /files, which the image's user can write to.
  volumes: ["tier:/files"]
  environment:
    <<: *tier
    KAFKA_LOG_SEGMENT_BYTES: "1073741824" # use large segments, because tiered segment metadata never expires
    KAFKA_AUTO_CREATE_TOPICS_ENABLE: "false"
    # Lets the console draw the monitoring service's topology.
    KAFKA_GROUP_STREAMS_TOPOLOGY_DESCRIPTION_PLUGIN_CLASS: org.apache.kafka.server.streams.InMemoryTopologyDescriptionPlugin

services:
  controller-1: *controller
  controller-2: *controller
  controller-3: *controller
  broker-1: *broker
  broker-2: *broker
  broker-3: *broker

volumes:
  tier:
