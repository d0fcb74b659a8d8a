#!/bin/sh
# kafka-acls.sh: Apache Kafka's tool of this name, by Ottla.
exec "$(dirname "$0")/ottla" acls-tool "$@"
