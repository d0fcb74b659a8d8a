# A temporary cluster for practising a restore from your backup. See docs/operations/backup.md#restore-drill.
# This file doesn't extend ../production/compose.yaml, so it can't inherit production's ports, credentials or services.
# Don't add Connect: the restored connectors would write to your real databases and receivers.
name: ottla-drill

x-container: &container
  image: ${OTTLA_IMAGE:-ottla}
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  logging: {driver: local}

x-node: &node
  <<: *container
  command: [/etc/kafka/production/run-node]
  env_file: [drill.env]
  healthcheck: {start_period: 168h} # a node isn't healthy until its restore has finished
  depends_on:
    secrets: {condition: service_completed_successfully}

# Mounts a backup from a local directory. If the variable isn't set, /dev/null is mounted instead.
x-backup: &backup ${RESTORE_DIRECTORY:-/dev/null}:/backups:ro

x-variables: &variables
  # Use a different cluster id than a real recovery to the same point would, because that cluster may own the mirror.
  CLUSTER_ID: ottla-restore-drill-0A
  OTTLA_RESTORE_BROKERS: 1,2,3
  KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: controller-1:9093,controller-2:9093,controller-3:9093

x-controller: &controller
  <<: *variables
  KAFKA_PROCESS_ROLES: controller
  KAFKA_CONTROLLER_QUORUM_AUTO_JOIN_ENABLE: "true"

x-broker: &broker
  <<: *variables
  KAFKA_PROCESS_ROLES: broker
  KAFKA_LISTENERS: CLUSTER://:9091

services:
  controller-1:
    <<: *node
    volumes: ["controller-1:/var/lib/kafka/data", "controller-1-secrets:/etc/kafka/secrets:ro", *backup]
    environment:
      <<: *controller
      KAFKA_NODE_ID: 101
      KAFKA_ADVERTISED_LISTENERS: CONTROLLER://controller-1:9093

  controller-2:
    <<: *node
    volumes: ["controller-2:/var/lib/kafka/data", "controller-2-secrets:/etc/kafka/secrets:ro", *backup]
    environment:
      <<: *controller
      KAFKA_NODE_ID: 102
      KAFKA_ADVERTISED_LISTENERS: CONTROLLER://controller-2:9093

  controller-3:
    <<: *node
    volumes: ["controller-3:/var/lib/kafka/data", "controller-3-secrets:/etc/kafka/secrets:ro", *backup]
    environment:
      <<: *controller
      KAFKA_NODE_ID: 103
      KAFKA_ADVERTISED_LISTENERS: CONTROLLER://controller-3:9093

  broker-1:
    <<: *node
    volumes: ["broker-1:/var/lib/kafka/data", "broker-1-secrets:/etc/kafka/secrets:ro", *backup]
    environment:
      <<: *broker
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: CLUSTER://broker-1:9091

  broker-2:
    <<: *node
    volumes: ["broker-2:/var/lib/kafka/data", "broker-2-secrets:/etc/kafka/secrets:ro", *backup]
    environment:
      <<: *broker
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: CLUSTER://broker-2:9091

  broker-3:
    <<: *node
    volumes: ["broker-3:/var/lib/kafka/data", "broker-3-secrets:/etc/kafka/secrets:ro", *backup]
    environment:
      <<: *broker
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: CLUSTER://broker-3:9091

  # Creates a certificate authority for the drill, so production doesn't trust any of the drill's containers.
  secrets:
    <<: *container
    user: root # new volumes belong to root
    network_mode: none
    entrypoint: [/create-secrets]
    healthcheck: {disable: true}
    environment: {PUBLIC_HOST: localhost, CONSOLE_HOST: console, REGISTRY_HOST: registry, CONNECT_HOST: connect}
    # The script also writes secrets for the services that a drill doesn't run. These are discarded.
    tmpfs:
      - /tmp
      - /secrets/backup
      - /secrets/console
      - /secrets/registry
      - /secrets/connect
      - /secrets/prometheus
    volumes:
      - ../production/create-secrets:/create-secrets:ro
      - authority-secrets:/secrets/authority
      - controller-1-secrets:/secrets/controller-1
      - controller-2-secrets:/secrets/controller-2
      - controller-3-secrets:/secrets/controller-3
      - broker-1-secrets:/secrets/broker-1
      - broker-2-secrets:/secrets/broker-2
      - broker-3-secrets:/secrets/broker-3
      - admin-secrets:/secrets/admin

  # Only started by `docker compose run`.
  admin:
    <<: *container
    profiles: [admin]
    entrypoint: [ottla-admin]
    healthcheck: {disable: true}
    env_file: [drill.env]
    environment:
      OTTLA_BROKERS: broker-1:9091,broker-2:9091,broker-3:9091
    volumes: ["admin-secrets:/etc/kafka/secrets:ro", *backup]

volumes:
  controller-1:
  controller-2:
  controller-3:
  broker-1:
  broker-2:
  broker-3:
  authority-secrets:
  controller-1-secrets:
  controller-2-secrets:
  controller-3-secrets:
  broker-1-secrets:
  broker-2-secrets:
  broker-3-secrets:
  admin-secrets:
