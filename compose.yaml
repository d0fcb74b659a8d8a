# A cluster with three controllers and three brokers. Clients on this machine connect to localhost:29092, 39092 and
# 49092, and other containers connect to broker-1:19092, broker-2:19092 and broker-3:19092. Each node also serves
# /metrics on port 9404, which only containers can reach: see deploy/monitoring/.
#
# Nothing requires a login, so the ports are only reachable from this machine. Each node keeps its data in a volume:
# `docker-compose down` preserves it, and `docker-compose down --volumes` deletes it.

# Don't set `image:` here, because Docker fails when it builds the same tag for several services at once.
x-node: &node
  build: .
  restart: unless-stopped

x-variables: &variables
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@controller-1:9093,2@controller-2:9093,3@controller-3:9093
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: 0
  KAFKA_OTTLA_METRICS_LISTENER: ":9404"
  KAFKA_LOG_DIRS: /var/lib/kafka/data
  # min.insync.replicas stays at 1, so that a topic with two replicas accepts writes while a broker is down.
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
  # Smaller segments speed up crash recovery and coordinator failover.
  KAFKA_LOG_SEGMENT_BYTES: 134217728
  KAFKA_OFFSETS_TOPIC_SEGMENT_BYTES: 16777216
  KAFKA_TRANSACTION_STATE_LOG_SEGMENT_BYTES: 16777216
  KAFKA_SHARE_COORDINATOR_STATE_TOPIC_SEGMENT_BYTES: 16777216

x-controller: &controller
  <<: *variables
  KAFKA_PROCESS_ROLES: controller
  KAFKA_LISTENERS: CONTROLLER://:9093

x-broker: &broker
  <<: *variables
  KAFKA_PROCESS_ROLES: broker
  KAFKA_LISTENERS: PLAINTEXT://:19092,PLAINTEXT_HOST://:9092
  KAFKA_INTER_BROKER_LISTENER_NAME: PLAINTEXT

services:
  controller-1:
    <<: *node
    container_name: controller-1
    hostname: controller-1
    volumes: ["controller-1:/var/lib/kafka/data"]
    environment:
      <<: *controller
      KAFKA_NODE_ID: 1

  controller-2:
    <<: *node
    container_name: controller-2
    hostname: controller-2
    volumes: ["controller-2:/var/lib/kafka/data"]
    environment:
      <<: *controller
      KAFKA_NODE_ID: 2

  controller-3:
    <<: *node
    container_name: controller-3
    hostname: controller-3
    volumes: ["controller-3:/var/lib/kafka/data"]
    environment:
      <<: *controller
      KAFKA_NODE_ID: 3

  broker-1:
    <<: *node
    container_name: broker-1
    hostname: broker-1
    volumes: ["broker-1:/var/lib/kafka/data"]
    ports: ["127.0.0.1:29092:9092"]
    depends_on: [controller-1, controller-2, controller-3]
    environment:
      <<: *broker
      KAFKA_NODE_ID: 4
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://broker-1:19092,PLAINTEXT_HOST://localhost:29092

  broker-2:
    <<: *node
    container_name: broker-2
    hostname: broker-2
    volumes: ["broker-2:/var/lib/kafka/data"]
    ports: ["127.0.0.1:39092:9092"]
    depends_on: [controller-1, controller-2, controller-3]
    environment:
      <<: *broker
      KAFKA_NODE_ID: 5
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://broker-2:19092,PLAINTEXT_HOST://localhost:39092

  broker-3:
    <<: *node
    container_name: broker-3
    hostname: broker-3
    volumes: ["broker-3:/var/lib/kafka/data"]
    ports: ["127.0.0.1:49092:9092"]
    depends_on: [controller-1, controller-2, controller-3]
    environment:
      <<: *broker
      KAFKA_NODE_ID: 6
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://broker-3:19092,PLAINTEXT_HOST://localhost:49092

  # This container does nothing. It starts last, so that `docker-compose up -d` doesn't return until every broker is
  # ready.
  ready:
    build: .
    command: [sleep, infinity]
    stop_signal: SIGKILL
    healthcheck: {disable: true}
    depends_on:
      broker-1: {condition: service_healthy}
      broker-2: {condition: service_healthy}
      broker-3: {condition: service_healthy}

volumes:
  controller-1:
  controller-2:
  controller-3:
  broker-1:
  broker-2:
  broker-3:
