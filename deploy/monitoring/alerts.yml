# Alert rules for Prometheus. All nodes of one cluster must have the same `job`.
# The names of that job and of the jobs for services, standbys and applications must begin with "ottla".
# docs/operations/monitoring.md explains each alert.
groups:
  - name: ottla
    rules:
      - alert: OttlaProcessDown
        expr: up{job=~"ottla.*"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not respond."
          description: >-
            The process has exited, hangs, or can't be reached from Prometheus. Read the end of its log: a node
            that halts says why. Fix the cause, and start it again with its data.

      # Service discovery drops a pod that is deleted or can't be scheduled, so its `up` never becomes 0. A new pod
      # has another address, so the rule compares counts. The offset ignores pods that overlap during a rollout.
      - alert: OttlaTargetMissing
        expr: >-
          max_over_time(count by (job) (up{job=~"ottla.*"} and up{job=~"ottla.*"} offset 15m)[1d:5m])
          > (count by (job) (up{job=~"ottla.*"}) or 0 * count by (job) (last_over_time(up{job=~"ottla.*"}[1d])))
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The job {{ $labels.job }} had {{ $value }} targets, and now has fewer."
          description: >-
            Prometheus no longer finds a node, a standby or a service, so its other alerts can't fire. Look for a
            pod that is pending or was deleted. If you removed it on purpose, silence this alert. It ends after a day.

      - alert: OttlaOneMoreFailureStopsWrites
        expr: >-
          count by (job, topic) (kafka_cluster_partition_atminisr == 1 and kafka_cluster_partition_replicascount > 1)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "One more failure stops writes to {{ $labels.topic }}."
          description: >-
            Partitions have only as many replicas in sync as min.insync.replicas demands. Do not stop or restart
            any broker now. Start the broker that is down, or find out why it is behind, with `ottla status`.
            If all brokers are in sync, the topic needs more replicas than its min.insync.replicas.

      - alert: OttlaWritesStopped
        expr: count by (job, topic) (kafka_cluster_partition_underminisr == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Partitions of {{ $labels.topic }} refuse writes."
          description: >-
            Fewer replicas are in sync than min.insync.replicas. Producers with acks=all get NOT_ENOUGH_REPLICAS,
            and consumers get no new records. Start the brokers that are down; `ottla status` names them.
            Lowering min.insync.replicas also resumes writes, but one more failure can then lose them.

      - alert: OttlaPartitionsOffline
        expr: >-
          max by (job) (kafka_controller_kafkacontroller_offlinepartitionscount
          and kafka_controller_kafkacontroller_activecontrollercount == 1) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions have no leader."
          description: >-
            No client can read or write them, because all replicas with the newest records are down. Start these
            brokers with their data; `ottla status` names them. Use an unclean election only if their disks are
            lost for good, because it loses records.

      - alert: OttlaUnderReplicatedPartitions
        expr: sum by (job) (kafka_server_replicamanager_underreplicatedpartitions) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions have a replica that is not in sync."
          description: >-
            A broker is down or too slow. `ottla status` names it. If it runs, look at its disk, its network and
            its event-loop lag. After a restart the number must fall; wait for 0 before you stop the next broker.

      - alert: OttlaUncleanLeaderElection
        expr: sum by (job) (increase(kafka_controller_controllerstats_uncleanleaderelections_total[15m])) > 0
        labels: {severity: critical}
        annotations:
          summary: "A replica that was not known to be in sync has become a leader. Records may be lost."
          description: >-
            If all replicas had crashed, the last leader leads again. It has all acknowledged records, unless it lost
            its disk, or lost power without log.flush.interval.messages=1. After any other unclean election, the new
            leader may lack acknowledged records, whose offsets it then uses again. Before you start the old leader,
            copy its log directories: it deletes these records when it returns. Set
            unclean.leader.election.enable=false for topics that must not lose records.

      - alert: OttlaNoActiveController
        expr: >-
          count by (job) (kafka_server_raftmetrics_current_epoch)
          unless sum by (job) (kafka_controller_kafkacontroller_activecontrollercount) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The cluster has no active controller."
          description: >-
            Leaders keep serving their partitions, but a failed broker is not replaced, and topics can't change.
            Do not stop any broker now. Start controllers until more than half of them run and reach each other.

      - alert: OttlaOneMoreFailureStopsQuorum
        expr: >-
          sum by (job) (ottla_node_in_quorum)
          == floor(max by (job) (kafka_server_raftmetrics_number_of_voters > 1) / 2) + 1
          or (max by (job) (kafka_server_raftmetrics_number_of_voters) == 1
          and count by (job) (kafka_controller_kafkacontroller_activecontrollercount) > 1)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "One more failure of a controller stops the quorum."
          description: >-
            Only a bare majority of the controllers takes part in the quorum. Do not stop or restart any
            controller now. Start the missing one; `ottla status` names it. A quorum needs at least three voters.

      - alert: OttlaReplicaShortened
        expr: ottla_log_shortened_replicas > 0 unless ottla_log_shortened_replicas offset 1h > 0
        labels: {severity: critical}
        annotations:
          summary: "A log of {{ $labels.instance }} has lost records that were on disk."
          description: >-
            The log of the broker names the partition. If it has no leader, `ottla status` says how to elect an
            intact replica. Check the disk. This alert ends after an hour.

      - alert: OttlaLogDirectoryOffline
        expr: kafka_log_logmanager_offlinelogdirectorycount > 0
        labels: {severity: critical}
        annotations:
          summary: "A log directory of {{ $labels.instance }} has failed."
          description: >-
            The replicas in this directory are offline. The log of the broker names the directory and the error.
            Free space or replace the disk, and then restart the broker. Format a new disk before the start.

      - alert: OttlaCompactionStopped
        expr: kafka_log_logcleanermanager_uncleanable_partitions_count > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has stopped compacting a replica that contains a corrupt batch."
          description: >-
            Erased values stay on its disk. Search the broker's log for "uncleanable" to find the partition. Repair
            the replica on that broker, even if it is not the leader. If no replica is intact, delete the records up
            to the end of the damaged segment, and then restart that broker.

      - alert: OttlaDiskAlmostFull
        expr: ottla_disk_usable_bytes / ottla_disk_total_bytes < 0.1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Less than a tenth of {{ $labels.directory }} is free on {{ $labels.instance }}."
          description: >-
            When the free space falls below the broker's reserve, producers are refused. Enlarge the volume, lower
            retention.ms or retention.bytes of the largest topics, or move partitions to other brokers. Never delete
            single files of a log by hand.

      - alert: OttlaDiskFull
        expr: max_over_time(ottla_disk_low_space[1m]) == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.directory }} of {{ $labels.instance }} has only its reserve left."
          description: >-
            Producers of its partitions get KAFKA_STORAGE_ERROR; consumers go on. If the cluster can spare this one
            broker, writes go on instead, until it halts. Lower retention.ms or retention.bytes of the largest topics,
            delete records or topics, or enlarge the volume. Writes then resume without a restart.

      - alert: OttlaDiskHangs
        expr: max_over_time(ottla_disk_hanging[1m]) == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has stepped down, because its disk completes no fsync."
          description: >-
            Other brokers lead its partitions. Those without another in-sync replica are offline. The log of the
            broker names the directory. Repair the disk or its connection. The broker returns when the fsync ends.

      - alert: OttlaBrokerRefusesClients
        expr: max_over_time(ottla_broker_refusing_clients[1m]) == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is fenced, and closes all connections of clients."
          description: >-
            Other brokers lead its partitions. Those without another in-sync replica are offline. Unless
            OttlaDiskHangs fires too, repair its network to the controllers. Its next heartbeat then brings it back.

      - alert: OttlaUploadsBehind
        expr: ottla_tiering_due_bytes > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanize1024 }}B of {{ $labels.topic }}-{{ $labels.partition }} wait for tiered storage."
          description: >-
            The store is unavailable, full or too slow, or denies access. Segments stay on the disks until they
            are copied. The log of the leader says what fails.

      - alert: OttlaDiskFillsWithoutUploads
        expr: >-
          ottla_disk_usable_bytes / (-deriv(ottla_disk_usable_bytes[15m]) > 0) < 3 * 86400
          and on (job) ALERTS{alertname="OttlaUploadsBehind", alertstate="firing"}
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.directory }} of {{ $labels.instance }} will be full in {{ $value | humanizeDuration }}."
          description: >-
            Uploads to tiered storage are behind, so segments can't leave the disk. Repair the store before then,
            or enlarge the volume. A lower local.retention.ms does not help.

      - alert: OttlaRemoteReadsFail
        expr: >-
          increase(kafka_server_brokertopicmetrics_remotefetcherrors_total{topic!=""}[2m]) > 0
          or max without (partition) (ottla_tiering_unreadable) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} can't read the history of {{ $labels.topic }}."
          description: >-
            Tiered storage is unavailable, or a segment is missing, damaged or not listed. Consumers of old records wait
            or get errors. The log of the broker names the cause.

      - alert: OttlaCertificateExpiresSoon
        expr: min by (job, instance, connector, subject) (ottla_certificate_expiry_timestamp_seconds) - time() < 30 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The certificate {{ $labels.subject }} of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}."
          description: >-
            After that, no client and no other node can connect. Replace the file with a renewed certificate. The
            node or connector needs no restart. If the alert stays, its log says why it rejects the new file.

      - alert: OttlaNodeOverloaded
        expr: rate(ottla_event_loop_lag_seconds_sum[5m]) > 0.3
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Requests wait for the event loop of {{ $labels.instance }}."
          description: >-
            A node serves all requests in one thread, and this thread is late for more than 30 % of the time. If
            the node uses a whole processor, let producers send larger batches, set quotas, or add brokers. If it
            does not, it waits for its disk, or the machine or a limit of its container withholds the processor.

      - alert: OttlaNodeMemoryHigh
        expr: process_resident_memory_bytes > 1e9 and on (job, instance) ottla_node_info
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses more than 1 GB of memory."
          description: >-
            The node needs more memory than the sizing guide plans for, not counting the page cache. If usage
            follows the number of partitions or clients, add memory or brokers. If it keeps rising under a steady
            load, check `ottla status`, and restart one node at a time before memory runs out.

      - alert: OttlaTransactionOpenTooLong
        expr: ottla_transactions_oldest_age_seconds > 60
        for: 4m
        labels: {severity: warning}
        annotations:
          summary: "A transaction has been open for {{ $value | humanizeDuration }}."
          description: >-
            Consumers with read_committed can't read beyond its first record. `ottla transactions` names its
            producer. Restart this producer, which aborts the transaction, and lower its transaction.timeout.ms.

      # The same transaction has held a partition for longer than any that a coordinator knows.
      - alert: OttlaTransactionHanging
        expr: >-
          ottla_transactions_held_offset == ottla_transactions_held_offset offset 5m
          unless on (job) ottla_transactions_oldest_age_seconds > 240
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A transaction hangs in {{ $labels.topic }}-{{ $labels.partition }} at offset {{ $value | printf \"%.0f\" }}."
          description: >-
            No running coordinator knows it, so no timeout ends it. Consumers with read_committed can't read beyond
            it, and compaction stops there. If a broker is down, start it first. Otherwise `ottla status` prints
            the command that aborts the transaction.

      # The next two rules need the metrics of the console, or those of a lag exporter.
      - alert: OttlaGroupBehind
        expr: max by (job, group) (kafka_consumergroup_group_lag_seconds) > 300
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The group {{ $labels.group }} is {{ $value | humanizeDuration }} behind."
          description: >-
            Its consumers are slower than the producers, or do not run. Add consumers, up to one for each
            partition, or make them faster. Records that retention deletes before the group reads them are lost
            to it, so raise retention.ms meanwhile. Delete a group that is no longer used.

      - alert: OttlaGroupStuck
        expr: >-
          count by (job, consumergroup, topic) (min_over_time(kafka_consumergroup_lag[5m]) > 0
          and changes(kafka_consumergroup_current_offset[5m]) == 0
          unless on (consumergroup, topic, partition) ALERTS{alertname="OttlaConsumerStalled"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The group {{ $labels.consumergroup }} does not advance in {{ $labels.topic }}."
          description: >-
            Records wait, but the group commits nothing, and does not report why. Its consumers are down, keep
            rebalancing, or are blocked at a record. Run `ottla status`, and read the log of the consumer that
            owns the partition. Only a consumer with a dead-letter topic reports such a record, and can skip it.

      - alert: OttlaConnectTaskFailed
        expr: max_over_time(kafka_connect_connector_task_status{status="failed"}[2m]) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Task {{ $labels.task }} of the connector {{ $labels.connector }} has failed."
          description: >-
            It moves no records, and restarts have not helped. `ottla connect` shows its error. Fix the
            connector's configuration or the other system. The task then continues where it has stopped.

      - alert: OttlaConnectTaskWarning
        expr: ottla_connect_task_warning == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Task {{ $labels.task }} of the connector {{ $labels.connector }} needs an operator."
          description: >-
            It runs, but its job is not done. {{ $labels.warning }} `ottla connect` shows the whole warning.

      # These rules need the metrics of the console.
      - alert: OttlaBackupFailing
        expr: >-
          ottla_backup_age_seconds > ottla_backup_age_max_seconds or ottla_backup_omissions > 0
          or ottla_backup_status_unreadable
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The latest restore point is overdue, incomplete or unknown.
          description: >-
            A restore would lose data. Check that the backup runs. Its log says what it waits for, and what the
            restore point lacks.

      # If one Prometheus watches several clusters, copy this rule for each, and add its `job` to the metric.
      - alert: OttlaBackupMissing
        expr: absent(ottla_backup_age_seconds)
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: No backup has been reported for an hour.
          description: >-
            Either the cluster has no restore point, or Prometheus can't see it. Check that the backup runs, that
            Prometheus scrapes the console, and that its user may read the topic _backup-status. Silence this alert
            at a standby site, during a long first copy, or if the cluster needs no backup.

      - alert: OttlaStandbyBehind
        expr: ottla_standby_age_seconds > ottla_standby_age_max_seconds or ottla_standby_ready == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The standby {{ $labels.instance }} is not ready for a promotion.
          description: >-
            A promotion would take long, or lose data. Check that the backup runs, and read the log of the standby.

      - alert: OttlaConsumerStalled
        # Connect reports the same waits, and also those of sinks without a dead-letter topic. The gauges
        # of stalls name no record, so they count only for a consumer that reports no wait.
        expr: >-
          max by (job, consumer, consumergroup, topic, partition, offset, error_class) (
          ottla_consumer_waiting_since_seconds or on (consumer, topic, partition) label_replace(label_replace(
          ottla_connect_task_waiting_since_seconds,
          "consumer", "sink:$1", "connector", "(.*)"), "consumergroup", "connect-$1", "connector", "(.*)")
          or on (consumer) label_replace(kafka_streams_stream_metrics_processing_stalled > 0,
          "consumer", "streams:$1", "application_id", "(.*)")
          or label_replace(ottla_connect_task_stalled > 0
          unless on (connector, task) ottla_connect_task_waiting_since_seconds,
          "consumer", "connector:$1", "connector", "(.*)"))
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.consumer }} {{ if $labels.offset }}waits at
            {{ if eq $labels.offset "-1" }}a timer or a held-back result{{ else }}offset {{ $labels.offset }}{{ end }} of
            {{ $labels.topic }}-{{ $labels.partition }} since {{ $value | humanizeTimestamp }}, after
            {{ or $labels.error_class "a call that has not ended" }}{{ else }}is stalled{{ end }}.
          description: >-
            {{ if $labels.offset -}}
            Later records of its key or its partition wait too. Correct the cause, and the consumer goes on. If the
            consumer has a dead-letter topic, you can skip the record instead. Use the console, or run
            `ottla groups skip '{{ reReplaceAll "'" "'\\''" $labels.consumer }}'
            --at={{ $labels.topic }}-{{ $labels.partition }}{{ if ne $labels.offset "-1" }}@{{ $labels.offset }}{{ end }}`.
            {{- else -}}
            It has work, and makes no progress. For a connector, `ottla connect` says what it waits for. For a
            Streams application, read its log or `app.health`. Correct the cause, and the consumer goes on.
            {{- end }}

      - alert: OttlaLateRecordsLost
        # A process can lose records before its first scrape, so the first samples count too.
        expr: >-
          sum by (job, application_id) (
          increase(kafka_streams_stream_metrics_late_records_lost_total[1h]) > 0
          or kafka_streams_stream_metrics_late_records_lost_total > 0
          unless kafka_streams_stream_metrics_late_records_lost_total offset 55m)
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.application_id }} has dropped late records in the last hour."
          description: >-
            Its windows or joins lack these records. Give the step a longer grace period, set dead_letter_topic to
            keep such records, or say late="drop" if they do not matter.

      - alert: OttlaDeadLettersOpen
        expr: max by (job, topic, consumer) (ottla_dead_letters_open) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} dead letters of {{ $labels.consumer }} are open in {{ $labels.topic }}."
          description: >-
            These records were not processed. `ottla dead-letters` and the console show the reasons. Correct the
            cause, and replay or discard them before the retention of their topic ends.

      - alert: OttlaDeadLetterExpiring
        expr: min by (job, topic, consumer) (ottla_dead_letters_expiry_seconds) < time() + 3 * 86400
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            An open dead letter of {{ $labels.consumer }} in {{ $labels.topic }} may be deleted from
            {{ $value | humanizeTimestamp }} on.
          description: >-
            Its record would never be processed. Replay or discard it, or raise `retention.ms` of the topic. Without
            the ACL DescribeConfigs on the topic, the console can't read the retention, and reports every open letter.
