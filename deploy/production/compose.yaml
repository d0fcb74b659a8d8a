# A durable, secure and monitored cluster. See docs/operations/docker.md for how to run, upgrade and scale it.
# The settings that it shares with the Helm chart are in ../docker/secure-cluster/.
# Any copy of this file controls the same containers and volumes, so use ../drill/compose.yaml for restore drills.
name: ottla-production

x-container: &container
  image: ${OTTLA_IMAGE:-ottla}
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  logging: {driver: local} # this driver rotates its log files

x-node: &node
  <<: *container
  command: [/etc/kafka/production/run-node]
  restart: unless-stopped
  env_file: [{path: tiering.env, required: false}, {path: restore.env, required: false}]
  stop_grace_period: 2m
  healthcheck: {start_period: 1h} # a broker isn't healthy until it has caught up
  depends_on:
    secrets: {condition: service_completed_successfully}

# These dependencies make `docker compose down` stop the brokers first, since they need a controller to shut down.
x-broker-node: &broker-node
  <<: *node
  depends_on:
    secrets: {condition: service_completed_successfully}
    controller-1: {condition: service_started}
    controller-2: {condition: service_started}
    controller-3: {condition: service_started}

x-service: &service
  <<: *container
  init: true
  restart: unless-stopped
  healthcheck: {start_period: 5m}
  depends_on:
    users: {condition: service_completed_successfully}

x-admin: &admin
  <<: *container
  healthcheck: {disable: true}
  environment:
    OTTLA_BROKERS: &brokers broker-1:9091,broker-2:9091,broker-3:9091
    CONNECT_URL: https://connect:8083
    REGISTRY_URL: https://registry:8081
    APPLIED_DIRECTORY: /var/lib/kafka/data

# Mount backups from a local directory. If the variables aren't set, /dev/null is mounted instead.
x-backup-directory: &backup-directory ${BACKUP_DIRECTORY:-/dev/null}:/backups
x-restore-directory: &restore-directory ${RESTORE_DIRECTORY:-/dev/null}:/backups:ro
# During a recovery, ./ottla needs the old backup in order to list it and hand it over.
x-admin-directory: &admin-directory ${RESTORE_DIRECTORY:-${BACKUP_DIRECTORY:-/dev/null}}:/backups

# Add your settings for all nodes here, such as KAFKA_LOG_RETENTION_HOURS.
x-variables: &variables
  KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: controller-1:9093,controller-2:9093,controller-3:9093
  # When PUBLIC_HOST changes, the public listener keeps its old certificate until the node restarts. The other listeners
  # switch immediately.
  KAFKA_SSL_ALLOW_SAN_CHANGES: "true"
  KAFKA_LISTENER_NAME_EXTERNAL_SSL_ALLOW_SAN_CHANGES: "false"

x-controller: &controller
  <<: *variables
  KAFKA_PROCESS_ROLES: controller
  KAFKA_CONTROLLER_QUORUM_AUTO_JOIN_ENABLE: "true"

x-broker: &broker
  <<: *variables
  KAFKA_PROCESS_ROLES: broker
  KAFKA_LISTENERS: CLUSTER://:9091,CLIENTS://:9092,EXTERNAL://:9094

x-bootstrap: &bootstrap --bootstrap-server=broker-1:9092,broker-2:9092,broker-3:9092

services:
  controller-1:
    <<: *node
    volumes: ["controller-1:/var/lib/kafka/data", "controller-1-secrets:/etc/kafka/secrets:ro", *restore-directory]
    environment:
      <<: *controller
      KAFKA_NODE_ID: 101
      KAFKA_ADVERTISED_LISTENERS: CONTROLLER://controller-1:9093

  controller-2:
    <<: *node
    volumes: ["controller-2:/var/lib/kafka/data", "controller-2-secrets:/etc/kafka/secrets:ro", *restore-directory]
    environment:
      <<: *controller
      KAFKA_NODE_ID: 102
      KAFKA_ADVERTISED_LISTENERS: CONTROLLER://controller-2:9093

  controller-3:
    <<: *node
    volumes: ["controller-3:/var/lib/kafka/data", "controller-3-secrets:/etc/kafka/secrets:ro", *restore-directory]
    environment:
      <<: *controller
      KAFKA_NODE_ID: 103
      KAFKA_ADVERTISED_LISTENERS: CONTROLLER://controller-3:9093

  broker-1:
    <<: *broker-node
    ports: ["19091:9094"]
    volumes: ["broker-1:/var/lib/kafka/data", "broker-1-secrets:/etc/kafka/secrets:ro", *restore-directory]
    environment:
      <<: *broker
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: CLUSTER://broker-1:9091,CLIENTS://broker-1:9092,EXTERNAL://${PUBLIC_HOST:-localhost}:19091

  broker-2:
    <<: *broker-node
    ports: ["19092:9094"]
    volumes: ["broker-2:/var/lib/kafka/data", "broker-2-secrets:/etc/kafka/secrets:ro", *restore-directory]
    environment:
      <<: *broker
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: CLUSTER://broker-2:9091,CLIENTS://broker-2:9092,EXTERNAL://${PUBLIC_HOST:-localhost}:19092

  broker-3:
    <<: *broker-node
    ports: ["19093:9094"]
    volumes: ["broker-3:/var/lib/kafka/data", "broker-3-secrets:/etc/kafka/secrets:ro", *restore-directory]
    environment:
      <<: *broker
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: CLUSTER://broker-3:9091,CLIENTS://broker-3:9092,EXTERNAL://${PUBLIC_HOST:-localhost}:19093

  broker-4:
    <<: *broker-node
    profiles: [broker-4]
    ports: ["19094:9094"]
    volumes: ["broker-4:/var/lib/kafka/data", "broker-4-secrets:/etc/kafka/secrets:ro", *restore-directory]
    environment:
      <<: *broker
      KAFKA_NODE_ID: 4
      KAFKA_ADVERTISED_LISTENERS: CLUSTER://broker-4:9091,CLIENTS://broker-4:9092,EXTERNAL://${PUBLIC_HOST:-localhost}:19094

  console:
    <<: *service
    ports: ["9021:9021"]
    volumes: ["console-secrets:/etc/kafka/secrets:ro"]
    command:
      - /etc/kafka/production/run-service
      - console
      - /etc/kafka/production/console.properties
      - *bootstrap
      - --registry=https://registry:8081
      - --connect=https://connect:8083
      - --override=host.names=console,${CONSOLE_HOST:-console.${PUBLIC_HOST:-localhost}}

  registry:
    <<: *service
    ports: ["8081:8081"]
    volumes: ["registry-secrets:/etc/kafka/secrets:ro"]
    labels: {host: "${REGISTRY_HOST:-${PUBLIC_HOST:-}}"} # forces a restart when the host name changes
    command: [/etc/kafka/production/run-service, registry, /etc/kafka/production/registry.properties, *bootstrap]

  connect:
    <<: *service
    hostname: connect
    ports: ["8083:8083"]
    volumes: ["connect:/files", "connect-secrets:/etc/kafka/secrets:ro"]
    labels: {host: "${CONNECT_HOST:-${PUBLIC_HOST:-}}"}
    command: [/etc/kafka/production/run-service, connect, start, /etc/kafka/production/connect.properties, *bootstrap]

  backup:
    <<: *service
    scale: 0${BACKUP_URL:+1} # runs only if BACKUP_URL is set
    volumes: ["backup-secrets:/etc/kafka/secrets:ro", *backup-directory]
    command: [/etc/kafka/production/run-backup, "${BACKUP_URL:-}", --follow, "--keep=${BACKUP_KEEP:-30d}"]
    healthcheck: {start_period: 24h} # not healthy until its first full copy is complete
    env_file: [{path: backup.env, required: false}, {path: mirror.env, required: false}]
    environment:
      OTTLA_BROKERS: *brokers

  prometheus:
    <<: *container
    image: prom/prometheus:v3.5.0
    restart: unless-stopped
    ports: ["127.0.0.1:9090:9090"] # local only, because it doesn't require a login
    volumes:
      - ./prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ../monitoring/alerts.yml:/etc/prometheus/alerts.yml:ro
      - prometheus:/prometheus
      - prometheus-secrets:/secrets:ro
    depends_on:
      users: {condition: service_completed_successfully}

  # Runs before the nodes. This is the only container with the certificate authority's key, and it has no network
  # access.
  secrets:
    <<: *container
    user: root # new volumes belong to root
    network_mode: none
    entrypoint: [/create-secrets]
    healthcheck: {disable: true}
    environment:
      PUBLIC_HOST: ${PUBLIC_HOST:-localhost}
      CONSOLE_HOST: ${CONSOLE_HOST:-console.${PUBLIC_HOST:-localhost}}
      REGISTRY_HOST: ${REGISTRY_HOST:-registry.${PUBLIC_HOST:-localhost}}
      CONNECT_HOST: ${CONNECT_HOST:-connect.${PUBLIC_HOST:-localhost}}
    volumes:
      - ./create-secrets:/create-secrets:ro
      - authority-secrets:/secrets/authority
      - controller-1-secrets:/secrets/controller-1
      - controller-2-secrets:/secrets/controller-2
      - controller-3-secrets:/secrets/controller-3
      - broker-1-secrets:/secrets/broker-1
      - broker-2-secrets:/secrets/broker-2
      - broker-3-secrets:/secrets/broker-3
      - broker-4-secrets:/secrets/broker-4
      - admin-secrets:/secrets/admin
      - backup-secrets:/secrets/backup
      - console-secrets:/secrets/console
      - registry-secrets:/secrets/registry
      - connect-secrets:/secrets/connect
      - prometheus-secrets:/secrets/prometheus

  # Creates the users once the brokers are up, and before the services start.
  users:
    <<: *admin
    volumes: ["admin-secrets:/etc/kafka/secrets:ro", "users:/var/lib/kafka/data"]
    command: [/etc/kafka/production/create-users, admin, console, registry, connect, prometheus, CN=backup]
    depends_on:
      broker-1: {condition: service_healthy}
      broker-2: {condition: service_healthy}
      broker-3: {condition: service_healthy}

  # Only started by ./ottla.
  admin:
    <<: *admin
    profiles: [admin]
    volumes: ["admin-secrets:/etc/kafka/secrets:ro", "./cluster:/cluster:ro", *admin-directory]
    env_file: [{path: "${BACKUP_ENV:-backup.env}", required: false}, {path: mirror.env, required: false}]

volumes:
  controller-1:
  controller-2:
  controller-3:
  broker-1:
  broker-2:
  broker-3:
  broker-4:
  connect:
  prometheus:
  users:
  authority-secrets:
  controller-1-secrets:
  controller-2-secrets:
  controller-3-secrets:
  broker-1-secrets:
  broker-2-secrets:
  broker-3-secrets:
  broker-4-secrets:
  admin-secrets:
  backup-secrets:
  console-secrets:
  registry-secrets:
  connect-secrets:
  prometheus-secrets:
