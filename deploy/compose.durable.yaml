# Makes the cluster in compose.yaml durable: each node gets a volume, topics get three replicas, and writes with
# acks=all require two in-sync replicas. `down` keeps the data, and `down --volumes` deletes it.
#
#   docker-compose -f compose.yaml -f deploy/compose.durable.yaml up -d

x-node: &node
  restart: unless-stopped
  environment:
    KAFKA_LOG_DIRS: /var/lib/kafka/data
    KAFKA_DEFAULT_REPLICATION_FACTOR: 3
    KAFKA_MIN_INSYNC_REPLICAS: 2
    KAFKA_LOG_FLUSH_INTERVAL_MESSAGES: 1 # fsync before acknowledging, so that a power failure loses nothing
    # Smaller segments speed up crash recovery and coordinator failover.
    KAFKA_LOG_SEGMENT_BYTES: 134217728
    KAFKA_OFFSETS_TOPIC_SEGMENT_BYTES: 16777216
    KAFKA_TRANSACTION_STATE_LOG_SEGMENT_BYTES: 16777216
    KAFKA_SHARE_COORDINATOR_STATE_TOPIC_SEGMENT_BYTES: 16777216

services:
  controller-1:
    <<: *node
    volumes: ["controller-1:/var/lib/kafka/data"]
  controller-2:
    <<: *node
    volumes: ["controller-2:/var/lib/kafka/data"]
  controller-3:
    <<: *node
    volumes: ["controller-3:/var/lib/kafka/data"]
  broker-1:
    <<: *node
    volumes: ["broker-1:/var/lib/kafka/data"]
  broker-2:
    <<: *node
    volumes: ["broker-2:/var/lib/kafka/data"]
  broker-3:
    <<: *node
    volumes: ["broker-3:/var/lib/kafka/data"]

volumes:
  controller-1:
  controller-2:
  controller-3:
  broker-1:
  broker-2:
  broker-3:
