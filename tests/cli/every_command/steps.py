"""A sample command line for each command and subcommand. `$B` is a broker address, `$S` the option for it."""

from tests.cli.every_command.terminal import Step

_NOTHING = r"\A\Z"
_STARTED = "Kafka Server started"

WITHOUT_NODE = [
    Step("help kafka", "topics-tool"),
    Step("completion bash", "complete "),
    Step("certificates keys node localhost", "node.pem"),
    Step("jmx", "has no JMX", code=1),
    Step("run-class kafka.tools.StorageTool random-uuid", r"\A[\w-]{22}\n"),
    Step("storage version-mapping", "metadata.version="),
    Step("storage feature-dependencies --feature transaction.version=2", "transaction.version=2"),
    Step("features --bootstrap-server 127.0.0.1:1 version-mapping", "metadata.version="),
    Step("features --bootstrap-server 127.0.0.1:1 feature-dependencies --feature group.version=1", "group.v"),
    Step("dump-log --files $DATA/t1-0/00000000000000000000.log --print-data-log", "payload: "),
    Step(
        "metadata-shell --snapshot $DATA/__cluster_metadata-0/00000000000000000000.log",
        "/image/features.*metadataVersion",
        stdin="help\nman ls\nls\ncd image/features\npwd\nfind\ntree .\ncat metadataVersion\nhistory\nexit\n",
    ),
]

TOPICS = [
    Step("topics create notes $B", "notes"),
    Step("produce notes $B", "3 records", stdin="one\ntwo\nthree\n"),
    Step("console-producer $S --topic notes", _NOTHING, stdin="four\n"),
    Step("topics show $B [--json]", "notes"),
    Step("topics show notes $B [--json]", "(?i)leader"),
    Step("tail notes $B --no-follow [--json]", "one.*four"),
    Step("status show $B [--json]", "(?i)broker"),
    Step("status topic notes $B [--json]", "in sync"),
    Step("health $B", "healthy"),
    Step("broker-api-versions $S", r"Produce\(0\)"),
    Step("cluster-tool cluster-id $S", "Cluster ID: "),
    Step("cluster-tool list-endpoints $S", "localhost"),
    Step("cluster-tool api-versions $S", r"Produce\(0\)"),
    Step("metadata-quorum $S describe --status", r"LeaderId: +1"),
    Step("features $S describe", "share.version"),
    Step("features $S downgrade --feature transaction.version=1", "was downgraded to 1"),
    Step("features $S disable --feature transaction.version", "was disabled"),
    Step("features $S upgrade --feature transaction.version=2", "was upgraded to 2"),
    Step("configs $S --alter --topic notes --add-config retention.ms=3600000", "Completed"),
    Step("configs $S --describe --topic notes", "retention.ms=3600000", waits=True),
    Step("log-dirs $S --describe", "notes-0"),
    Step("delete-records $S --offset-json-file offsets.json", "low_watermark: 1"),
    Step("get-offsets $S --topic notes", "notes:0:4"),
    Step("backup key backup.key", "backup.key"),
    Step("backup run copies $B --key-file backup.key [--json]", "(?i)point|series"),
    Step("backup list copies --key-file backup.key [--json]", r"20\d\d-"),
    Step("backup ends copies --key-file backup.key --at 0m [--json]", "notes"),
    Step("backup verify copies --key-file backup.key [--json]", "intact|restorePoints"),
    Step("restore cluster copies --key-file backup.key --dir restored [--json]", "restored|endOffsets"),
    Step("standby run copies --key-file backup.key --dir second &", "Following"),
    Step("standby list --dir second [--json]", r"20\d\d-"),
    Step("standby drill --from second --dir drill [--json]", "restored|endOffsets"),
    Step("standby promote --dir second [--json]", "restored|endOffsets"),
    Step("start second --port $PORT --console-port none --registry-port none &", _STARTED),
    Step("backup hand-over copies localhost:$PORT --key-file backup.key --yes", "Handed over"),
    Step("restore topics copies $B --key-file backup.key --topic notes --as copy", "copy has"),
    Step("topics delete copy $B --yes", "copy"),
    Step("restore topics copies $B --key-file backup.key --topic notes --as again --json", "again"),
    Step("topics list $B [--json]", "again"),
    Step("topics create spare $B --json", "spare"),
    Step("produce again $B --json", '"records": 1', stdin='{"value": "five"}'),
    Step("topics alter-config again $B --set retention.ms=30d --yes [--json]", "to 30 d"),
    Step("topics describe again $B [--json]", "30 d|2592000000", waits=True),
    Step("topics empty again $B --yes [--json]", "records are deleted"),
    Step("topics add-partitions spare $B --num 1 --yes [--json]", "Moves keys", waits=True),
    Step("topics delete spare $B --yes --json", "spare"),
    Step("topics delete again $B --yes", "again"),
    Step("export cluster $B", "cluster"),
    Step("apply cluster $B --yes [--json]", 'already matches|"status": "done"'),
    Step("apply first.yaml $B --yes", "first"),
    Step("apply second.yaml $B --yes --json", "second"),
    Step("topics-tool $S --create --topic tasks", "Created topic tasks"),
    Step("topics-tool $S --alter --topic tasks --partitions 2", _NOTHING, waits=True),
    Step("topics-tool $S --describe --topic tasks", "PartitionCount: 2", waits=True),
    Step("topics-tool $S --delete --topic tasks", _NOTHING),
    Step("topics-tool $S --list", r"first\nnotes\nsecond\n(?!tasks)", waits=True),
]

CONSUMER_GROUPS = [
    Step("verifiable-producer $S --topic notes --max-messages 2", '"acked":2'),
    Step("producer-perf-test $S --topic notes --num-records 2 --throughput -1 --record-size 5", "2 records"),
    Step("console-consumer $S --topic notes --group a --from-beginning --max-messages 4", "total of 4"),
    Step("verifiable-consumer $S --topic notes --group-id b --max-messages 4", "offsets_committed"),
    Step("consumer-perf-test $S --topic notes --num-records 4", r", 4, "),
    Step("e2e-latency $S --topic pings --num-records 2 --producer-acks 1 --record-size 5", "Avg latency"),
    Step("groups show $B [--json]", "perf-consumer"),
    Step("groups list $B [--json]", "perf-consumer"),
    Step("groups describe a $B [--json]", "notes"),
    Step("groups reset-offsets b $B --to start --yes [--json]", "notes"),
    Step("groups delete b $B --dry-run [--json]", "notes"),
    Step("groups delete --abandoned $B --dry-run --json", "kept"),
    Step("groups a $B [--json]", "notes"),
    Step("status group a $B [--json]", "No records are waiting"),
    Step("groups-tool $S --list", r"a +Classic"),
    Step("consumer-groups $S --list", "perf-consumer"),
    Step("consumer-groups $S --describe --group a", r"notes +0 +4 +4"),
    Step("consumer-groups $S --reset-offsets --group a --topic notes --to-offset 1 --execute", "notes +0 +1"),
    Step("consumer-groups $S --delete-offsets --group a --topic notes", "Successful"),
    Step("consumer-groups $S --delete --group b", "was successful"),
    Step("consumer-groups --validate-regex no.*", "is valid"),
]

SHARE_GROUPS = [
    Step("configs $S --alter --group a --add-config share.auto.offset.reset=earliest", "Completed"),
    Step("configs $S --describe --group a", "share.auto.offset.reset=earliest", waits=True),
    Step("share-groups $S --reset-offsets --group b --topic notes --to-earliest --execute", "notes +0 +0"),
    Step("console-share-consumer $S --topic notes --group a --max-messages 2", "one\ntwo"),
    Step("share-consumer-perf-test $S --topic notes --group b --num-records 2", r", 2, "),
    Step("share-groups $S --reset-offsets --group c --topic notes --to-earliest --execute", "notes +0 +0"),
    Step(
        "verifiable-share-consumer $S --topic notes --group-id c --max-messages 2"
        " --acknowledgement-mode sync",
        "records_consumed",
    ),
    Step("share-groups $S --list", "c\n"),
    Step("share-groups $S --describe --group a", "notes +0"),
    Step("share-groups $S --delete-offsets --group a --topic notes", "Successful"),
    Step("share-groups $S --delete --group b", "was successful"),
]

STREAMS_GROUPS = [
    Step("streams-groups $S --list", "counter"),
    Step("streams-groups $S --describe --group counter --state", "Empty"),
    Step(
        "streams-groups $S --reset-offsets --group counter --input-topic notes --to-offset 1 --execute",
        "notes +0 +1",
    ),
    Step("streams-application-reset $S --application-id counter --input-topics notes", "Done"),
    Step("streams-groups $S --delete-offsets --group counter --input-topic notes", "Successful"),
    Step("streams-groups $S --delete --group counter", "was successful"),
]

TRANSACTIONS = [
    Step("transactions $B [--json]", "billing"),
    Step("transactions-tool $S list", "billing.*Ongoing"),
    Step("transactions-tool $S describe --transactional-id billing", "notes-0"),
    Step("transactions-tool $S describe-producers --topic notes --partition 0", r"\t0 *\t?\n"),
    Step("transactions-tool $S find-hanging --broker-id 1 --max-transaction-timeout 0", "StartOffset"),
    Step("transactions-tool $S abort --topic notes --partition 0 --start-offset 0", _NOTHING),
    Step("transactions-tool $S forceTerminateTransaction --transactionalId billing", _NOTHING),
    Step("transactions-tool $S describe --transactional-id billing", "Empty|CompleteAbort", waits=True),
]

READERS = [
    Step("groups show $B [--json]", "ConnectionError", waits=True),
    Step("groups skip ward $B --at notes-0@0 --yes", "dead letter 0@0"),
    Step("groups show $B", "notes-0@1", waits=True),
    Step("groups skip ward $B --at notes-0@1 --yes --json", '"skipped": true'),
    Step("groups reprocess ward $B --topic notes --partition 0 --offsets 2 --yes [--json]", "notes"),
    Step("groups cancel ward $B [--json]", "cancelled"),
    Step("dead-letters show $B [--json]", "group:ward", code=3),
    Step("dead-letters show failed $B [--json]", "0@1", code=3),
    Step("dead-letters discard failed $B --id 0@0 --yes", "Discarded: 1"),
    Step("dead-letters replay failed $B --all --yes", "Replays requested: 1"),
    Step("dead-letters discard failed $B --all --yes --json", '"discarded": '),
    Step("dead-letters replay failed $B --all --yes --json", '"requested": 0', waits=True),
]

_TOKENS = "delegation-tokens $S --command-config data/client.properties"
_ADMIN = "$S --command-config data/client.properties"
_ACLS = "acls-tool $S --command-config data/client.properties"
SECURITY = [
    Step("start --secure --port $PORT --override delegation.token.secret.key=key &", _STARTED),
    Step(f"{_ACLS} --add --allow-principal User:ana --operation Read --topic notes", "Adding ACLs"),
    Step(f"{_ACLS} --list", "User:ana", waits=True),
    Step(f"{_ACLS} --remove --topic notes --force", _NOTHING),
    Step(f"{_ACLS} --list", _NOTHING, waits=True),
    Step(f"users create ana {_ADMIN}", "Created user ana", stdin="first"),
    Step(f"users create bob {_ADMIN} --json", "bob", stdin="first"),
    Step(f"users list {_ADMIN} [--json]", "ana.*bob", waits=True),
    Step(f"users set-password ana {_ADMIN} [--json]", "SCRAM-SHA-512", stdin="second"),
    Step(f"acls allow ana read --topic notes {_ADMIN} [--json]", "User:ana"),
    Step(f"acls deny bob read --topic notes {_ADMIN} --yes [--json]", "User:bob"),
    Step(f"acls list {_ADMIN} [--json]", "allow.*deny", waits=True),
    Step(f"users delete ana {_ADMIN} --yes", "These ACLs remain"),
    Step(f"users delete bob {_ADMIN} --yes --json", "notes"),
    Step(f"acls delete ana {_ADMIN} --yes", "Deleted"),
    Step(f"acls delete bob {_ADMIN} --yes --json", "notes"),
    Step(f"{_TOKENS} --create --max-life-time-period -1", r" (?P<HMAC>\S{86}==) "),
    Step(f"{_TOKENS} --describe", "tokens : 1", waits=True),
    Step(f"{_TOKENS} --renew --hmac $HMAC --renew-time-period 600000", "Completed renew"),
    Step(f"{_TOKENS} --expire --hmac $HMAC --expiry-time-period -1", "Completed expire"),
]

SCHEMAS = [
    Step("registry $S --port $PORT &", "is ready"),
    Step("schemas register beds-value first.avsc --registry $URL", "beds-value"),
    Step("schemas register beds-value second.avsc --registry $URL --json", '"id": 2'),
    Step("schemas list --registry $URL [--json]", "beds-value"),
    Step("schemas show beds-value --registry $URL [--json]", "long"),
    Step("schemas diff beds-value --registry $URL [--json]", "int.*long"),
    Step("schemas config beds-value --compatibility FULL --registry $URL [--json]", "FULL"),
    Step("schemas check ward_topics --registry $URL [--json]", "vitals-value"),
]

CONSOLE = [Step("console $S --port $PORT &", "is ready")]

CONNECT = [
    Step("connect start $S --port $PORT &", "is ready"),
    Step("connect apply connectors --connect $URL --yes", "lines"),
    Step("connect apply connectors --connect $URL --yes --json", '"status": "done"'),
    Step(
        "connect snapshot lines public.beds --connect $URL --yes [--json]", "Only change data capture", code=1
    ),
    Step("connect dismiss lines --connect $URL [--json]", "Only change data capture", code=1),
    Step("connect confirm-offsets --yes --connect $URL [--json]", "was not restored", code=1),
    Step("connect show --connect $URL [--json]", "lines.*RUNNING", waits=True),
    Step("connect pause lines --connect $URL [--json]", "PAUSED"),
    Step("connect resume lines --connect $URL [--json]", "RUNNING"),
    Step("connect restart lines --connect $URL [--json]", "RUNNING"),
    Step("connect lines --connect $URL [--json]", "FileStreamSource"),
    Step("tail lines $B --no-follow", "one", waits=True),
]
CONNECT_STANDALONE = [
    Step("connect-standalone worker.properties connectors/lines.properties &", "started"),
    Step("tail lines $B --no-follow", "one", waits=True),
]
CONNECT_DISTRIBUTED = [
    Step("connect-distributed worker.properties &", "started"),
    Step("connect apply connectors --connect $URL --yes", "lines", waits=True),
    Step("tail lines $B --no-follow", "one", waits=True),
]

_MOVE = "reassign-partitions $S --reassignment-json-file plan.json"
THREE_NODES = [
    Step("storage random-uuid", r"(?P<CLUSTER>\S{22})"),
    Step("storage format --config 1.properties --cluster-id $CLUSTER --standalone", "Formatting"),
    Step("storage format --config 2.properties --cluster-id $CLUSTER --no-initial-controllers", "Formatting"),
    Step("storage info --config 2.properties", r"directory.id=(?P<DIRECTORY>[\w-]{22})"),
    Step("server-start 1.properties &", _STARTED),
    Step("topics create notes $B --partitions 3", "notes"),
    Step("start 2.properties &", _STARTED),
    Step("container CLUSTER_ID=$CLUSTER --mounted 3.properties --config container.properties &", _STARTED),
    Step("cluster-tool list-endpoints $S", r"\A(?:[^\n]+\n){4}\Z", waits=True),
    Step("may-stop 3 $B [--json]", 'may stop|"mayStop": true', waits=True),
    Step(
        "reassign-partitions $S --generate --topics-to-move-json-file topics.json --broker-list 2", "Propos"
    ),
    Step(f"{_MOVE} --execute", "Successfully started"),
    Step(f"{_MOVE} --verify", "is completed", waits=True),
    Step(f"{_MOVE} --cancel", "None of the specified"),
    Step("reassign-partitions $S --list", "No partition reassignments"),
    Step(
        "leader-election $S --election-type preferred --topic notes --partition 0", "Successfully", waits=True
    ),
    Step("rebalance $B --replication-factor 1 --topic notes --yes", "All moves are complete"),
    Step("rebalance $B --yes --json", '"status": "done"'),
    Step("decommission 3 $B --yes", "Broker 3 is empty"),
    Step("decommission 2 $B --yes --json", '"status": "done"'),
    Step("metadata-quorum $S --command-config 2.properties add-controller", "Added controller 2"),
    Step(
        "metadata-quorum $S remove-controller -i 2 --controller-directory-id=$DIRECTORY",
        "Removed",
        waits=True,
    ),
    Step("cluster-tool unregister-controller $S --id 2", "no longer registered"),
    Step("cluster-tool unregister $S --id 1", "no longer registered"),
]

SERVER_STOP = [Step("server-stop", _NOTHING)]
