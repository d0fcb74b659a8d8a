# Runs the hospital in containers: `docker compose up --build -d`. Nothing requires a login, so the ports are only
# reachable from this machine. See README.md for commands that break it.

include:
  - path: [../../compose.yaml, compose/cluster.yaml]

x-variables: &variables
  KAFKA_BOOTSTRAP_SERVERS: &brokers broker-1:19092,broker-2:19092,broker-3:19092
  SCHEMA_REGISTRY_URL: http://registry:8081

x-service: &service
  build: {context: ., additional_contexts: {ottla: ../..}}
  init: true
  restart: unless-stopped
  environment: *variables
  depends_on: &platform
    topics: &done {condition: service_completed_successfully}
    registry: &healthy {condition: service_healthy}

x-probe: &probe {interval: 5s, start_period: 2m}

services:
  # The six services

  admissions:
    <<: *service
    command: [uvicorn, "hospital.services.admissions:app", --no-access-log]
    ports: ["127.0.0.1:8402:8000"]
    depends_on: {<<: *platform, postgres: *healthy}
    healthcheck: {<<: *probe, test: [CMD, curl, -fs, --noproxy, "*", "http://localhost:8000/openapi.json"]}
    environment:
      <<: *variables
      UVICORN_HOST: 0.0.0.0
      UVICORN_PORT: 8000
      DATABASE_URL: postgresql+psycopg://hospital:secret@postgres:5432/hospital

  monitoring:
    <<: *service
    command: [python, -m, hospital.services.monitoring, run]

  laboratory:
    <<: *service
    command: [python, -m, hospital.services.laboratory]

  pharmacy:
    <<: *service
    command: [sh, -c, "exec python -m hospital.services.pharmacy pharmacy-$$HOSTNAME"]

  billing:
    <<: *service
    command: [python, -m, hospital.services.billing]

  board:
    <<: *service
    command: [uvicorn, "hospital.services.board.app:app", --no-access-log]
    ports: ["127.0.0.1:8400:8000"]
    environment:
      <<: *variables
      UVICORN_HOST: 0.0.0.0
      UVICORN_PORT: 8000
      ADMISSIONS_URL: http://localhost:8402
      CONSOLE_URL: http://localhost:8401

  # Infrastructure

  postgres:
    image: postgres:15
    restart: unless-stopped
    command: [postgres, --wal_level=logical, --max_slot_wal_keep_size=1GB, --wal_recycle=off]
    volumes: ["postgres:/var/lib/postgresql/data"]
    healthcheck: {<<: *probe, test: [CMD, pg_isready, --host=localhost, --username=hospital]}
    environment: {POSTGRES_USER: hospital, POSTGRES_PASSWORD: secret}

  mosquitto:
    image: eclipse-mosquitto:2
    restart: unless-stopped
    volumes: ["./compose/mosquitto.conf:/mosquitto/config/mosquitto.conf:ro", "mosquitto:/mosquitto/data"]

  registry:
    <<: *service
    command: [ottla, registry, --bootstrap-server, *brokers, "--override=listeners=http://:8081"]
    depends_on: &cluster {broker-1: *healthy, broker-2: *healthy, broker-3: *healthy}
    healthcheck: {<<: *probe, test: [CMD, curl, -fs, --noproxy, "*", "http://localhost:8081/subjects"]}

  connect:
    <<: *service
    command:
      - ottla
      - connect
      - start
      - --bootstrap-server
      - *brokers
      - --override=listeners=http://:8083
      - --override=rest.behind.proxy=true  # allows HTTP without a login, so never publish this port
      - --override=exactly.once.source.support=enabled
      - --override=scheduled.rebalance.max.delay.ms=0
      - --override=config.providers=env
      - --override=config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
      - --override=config.providers.env.param.allowlist.pattern=(ADMISSIONS|MQTT|ANALYSER|RESULTS)_.*
    depends_on: *cluster
    healthcheck: {<<: *probe, test: [CMD, curl, -fs, --noproxy, "*", "http://localhost:8083/health"]}
    environment:
      ADMISSIONS_HOST: postgres
      ADMISSIONS_PORT: 5432
      ADMISSIONS_PASSWORD: secret
      MQTT_ADDRESS: mosquitto:1883
      ANALYSER_HOST: world
      ANALYSER_PORT: 2575
      RESULTS_HOST: 0.0.0.0
      RESULTS_PORT: 2575

  console:
    <<: *service
    command:
      - ottla
      - console
      - --bootstrap-server
      - *brokers
      - --registry=http://registry:8081
      - --connect=http://connect:8083
      - --override=listeners=http://:9021
    ports: ["127.0.0.1:8401:9021"]

  # One-off steps that run at every startup

  topics:
    <<: *service
    command: [ottla, apply, /cluster/topics.yaml, --bootstrap-server, *brokers, --yes]
    environment: {REPLICAS: 3, TIERED: "true"}
    volumes: ["./hospital/cluster:/cluster:ro"]
    restart: on-failure
    depends_on: *cluster

  connectors:
    <<: *service
    command: [ottla, connect, apply, /connectors, --yes, "--connect=http://connect:8083"]
    restart: on-failure
    depends_on: {connect: *healthy, admissions: *healthy}
    volumes:
      - ./hospital/connectors:/connectors:ro
      - ./compose/outbox.properties:/connectors/outbox.properties:ro

  # The demo

  world:
    <<: *service
    command: [python, -m, hospital.world]
    depends_on: {connectors: *done}
    environment:
      ADMISSIONS_URL: http://admissions:8000
      MQTT_ADDRESS: mosquitto:1883
      ANALYSER_ADDRESS: 0.0.0.0:2575
      RESULTS_ADDRESS: connect:2575

  check:
    <<: *service
    command: [python, -m, hospital.demo.check, "http://admissions:8000", "http://board:8000"]

volumes:
  postgres:
  mosquitto:
