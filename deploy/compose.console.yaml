# Adds the web console to compose.yaml, at http://localhost:9021. Like the brokers in that file, it doesn't require a
# login. See docs/operations/console.md for how to secure it.
#
#   docker-compose -f compose.yaml -f deploy/compose.console.yaml up -d

services:
  console:
    build: .
    container_name: console
    hostname: console
    ports: ["127.0.0.1:9021:9021"]
    depends_on: [broker-1, broker-2, broker-3]
    command:
      - ottla
      - console
      - --bootstrap-server=broker-1:19092,broker-2:19092,broker-3:19092
      - --override=listeners=http://:9021
