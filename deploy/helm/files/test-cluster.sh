# Run by `helm test`. Logs in at the address in $1 like an application, writes a record to a new topic, and reads it
# back.
set -euo pipefail

cat >/tmp/client.properties <<END
security.protocol=SASL_SSL
ssl.truststore.location=/etc/kafka/secrets/ca.crt
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \
  username="admin" password="$(</etc/kafka/secrets/admin.password)";
basic.auth.credentials.source=SASL_INHERIT
schema.registry.ssl.truststore.location=/etc/kafka/secrets/ca.crt
END
cluster=(--bootstrap-server "$1" --command-config /tmp/client.properties)
topic=helm-test-$RANDOM$RANDOM

ottla topics create "$topic" --partitions 1 "${cluster[@]}"
trap 'ottla topics delete "$topic" --yes "${cluster[@]}"' EXIT
echo "written by helm test" | ottla produce "$topic" "${cluster[@]}"
ottla tail "$topic" --no-follow "${cluster[@]}" | grep "written by helm test"
