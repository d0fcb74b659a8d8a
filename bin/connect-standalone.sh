#!/bin/sh
# connect-standalone.sh: Apache Kafka's tool of this name, by Ottla.
# With -daemon the worker goes on when the terminal is closed; its output is in $LOG_DIR/connectStandalone.out.
bin=$(dirname "$0")
if [ "$1" = "-daemon" ]; then
  shift
  logs=${LOG_DIR:-$bin/../logs}
  mkdir -p "$logs" || exit 1
  nohup "$bin/ottla" connect-standalone "$@" > "$logs/connectStandalone.out" 2>&1 < /dev/null &
else
  exec "$bin/ottla" connect-standalone "$@"
fi
