#!/bin/sh
# connect-distributed.sh: Apache Kafka's tool of this name, by Ottla.
# With -daemon the worker goes on when the terminal is closed; its output is in $LOG_DIR/connectDistributed.out.
bin=$(dirname "$0")
if [ "$1" = "-daemon" ]; then
  shift
  logs=${LOG_DIR:-$bin/../logs}
  mkdir -p "$logs" || exit 1
  nohup "$bin/ottla" connect-distributed "$@" > "$logs/connectDistributed.out" 2>&1 < /dev/null &
else
  exec "$bin/ottla" connect-distributed "$@"
fi
