# Prometheus alert rules. All of a cluster's nodes must share the same `job`. The name of that job, and of any jobs for
# services, standbys and applications, must start with "ottla".
# See docs/operations/alerts.md for an explanation of each alert.
groups:
  - name: ottla
    rules:
      - alert: OttlaProcessDown
        expr: up{job=~"ottla.*"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not responding."
          description: >-
            The process has exited, is hung, or can't be reached from Prometheus. Check the end of its log, where a node
            that halts explains why. Fix the cause, then restart the process with its existing data.

      # Service discovery drops pods that are deleted or can't be scheduled, so their `up` never becomes 0. Because a
      # replacement pod has a different address, this rule compares counts. The offset ignores pods that overlap during
      # a rollout.
      - alert: OttlaTargetMissing
        expr: >-
          max_over_time(count by (job) (up{job=~"ottla.*"} and up{job=~"ottla.*"} offset 15m)[1d:5m])
          > (count by (job) (up{job=~"ottla.*"}) or 0 * count by (job) (last_over_time(up{job=~"ottla.*"}[1d])))
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The job {{ $labels.job }} used to have {{ $value }} targets, but now has fewer."
          description: >-
            Prometheus can no longer find a node, standby or service, so none of its other alerts can fire. Look for a
            pod that is pending or was deleted. If you removed it on purpose, silence this alert, which clears after a
            day.

      - alert: OttlaOneMoreFailureStopsWrites
        expr: >-
          count by (job, topic) (kafka_cluster_partition_atminisr == 1 and kafka_cluster_partition_replicascount > 1)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "One more failure will stop writes to {{ $labels.topic }}."
          description: >-
            Some partitions have only as many in-sync replicas as min.insync.replicas requires. Do not stop or restart
            any broker now. Use `ottla status` to find the broker that is down or behind, and bring it back. If every
            broker is in sync, the topic needs more replicas than its min.insync.replicas.

      - alert: OttlaWritesStopped
        expr: count by (job, topic) (kafka_cluster_partition_underminisr == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Partitions of {{ $labels.topic }} are rejecting writes."
          description: >-
            Fewer replicas are in sync than min.insync.replicas requires, so producers with acks=all get
            NOT_ENOUGH_REPLICAS and consumers see no new records. Start the brokers that are down, which `ottla status`
            lists. Lowering min.insync.replicas also lets writes resume, but one more failure could then lose them.

      - alert: OttlaPartitionsOffline
        expr: >-
          max by (job) (kafka_controller_kafkacontroller_offlinepartitionscount
          and kafka_controller_kafkacontroller_activecontrollercount == 1) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions have no leader."
          description: >-
            Clients can't read or write these partitions, because every replica with the latest records is down. Start
            those brokers with their existing data; `ottla status` lists them. An unclean election loses records, so use
            one only if their disks are permanently lost.

      - alert: OttlaUnderReplicatedPartitions
        expr: sum by (job) (kafka_server_replicamanager_underreplicatedpartitions) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions have an out-of-sync replica."
          description: >-
            A broker is down or too slow, and `ottla status` shows which one. If it is running, check its disk, network
            and event-loop lag. The number should fall after a restart. Wait for it to reach 0 before you stop the next
            broker.

      - alert: OttlaUncleanLeaderElection
        expr: sum by (job) (increase(kafka_controller_controllerstats_uncleanleaderelections_total[15m])) > 0
        labels: {severity: critical}
        annotations:
          summary: "A replica that wasn't known to be in sync has become the leader. Records may have been lost."
          description: >-
            If all replicas had crashed, the previous leader was re-elected. It has every acknowledged record, unless it
            lost its disk or lost power with fsync turned off. After any other unclean election, the new
            leader may be missing acknowledged records, and will reuse their offsets. Copy the old leader's log
            directories before you start it, because it deletes those records when it rejoins. Set
            unclean.leader.election.enable=false on topics that must not lose records.

      - alert: OttlaNoActiveController
        expr: >-
          count by (job) (kafka_server_raftmetrics_current_epoch)
          unless sum by (job) (kafka_controller_kafkacontroller_activecontrollercount) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The cluster has no active controller."
          description: >-
            Leaders keep serving their partitions, but failed brokers won't be replaced and topics can't be changed. Do
            not stop any broker now. Start controllers until a majority of them are running and can reach each other.

      - alert: OttlaOneMoreFailureStopsQuorum
        expr: >-
          sum by (job) (ottla_node_in_quorum)
          == floor(max by (job) (kafka_server_raftmetrics_number_of_voters > 1) / 2) + 1
          or (max by (job) (kafka_server_raftmetrics_number_of_voters) == 1
          and count by (job) (kafka_controller_kafkacontroller_activecontrollercount) > 1)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "One more controller failure will stop the quorum."
          description: >-
            Only a bare majority of the controllers is taking part in the quorum. Do not stop or restart any controller
            now. Start the missing one, which `ottla status` identifies. A quorum needs at least three voters to survive
            a failure.

      - alert: OttlaReplicaShortened
        expr: ottla_log_shortened_replicas > 0 unless ottla_log_shortened_replicas offset 1h > 0
        labels: {severity: critical}
        annotations:
          summary: "A replica on {{ $labels.instance }} has lost records that were already on disk."
          description: >-
            The broker's log identifies the partition. If the partition has no leader, `ottla status` explains how to
            elect an intact replica. Check the broker's disk. This alert clears after an hour.

      - alert: OttlaReplicaDamaged
        expr: ottla_log_damaged_offset
        labels: {severity: critical}
        annotations:
          summary: >-
            The replica of {{ $labels.topic }}-{{ $labels.partition }} on {{ $labels.instance }} is damaged at offset
            {{ $value | printf "%.0f" }}.
          description: >-
            Consumers can't read past that offset from this broker. If `ottla status` confirms that another replica is
            in sync, stop this broker, remove the partition's directory, and start the broker, which copies the
            partition again. Otherwise, restore the topic from a backup. Check the broker's disk.

      - alert: OttlaLogDirectoryOffline
        expr: kafka_log_logmanager_offlinelogdirectorycount > 0
        labels: {severity: critical}
        annotations:
          summary: "A log directory on {{ $labels.instance }} has failed."
          description: >-
            The replicas in this directory are offline. Check the broker's log for the directory and the error. Free up
            space or replace the disk, then restart the broker. If you use a new disk, format it first.

      - alert: OttlaCompactionStopped
        expr: kafka_log_logcleanermanager_uncleanable_partitions_count > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has stopped compacting a replica that contains a corrupt batch."
          description: >-
            Erased values will remain on this broker's disk. Search its log for "uncleanable" to find the partition, and
            repair the replica on that broker even if it isn't the leader. If no replica is intact, delete the records
            up to the end of the corrupt segment, then restart the broker.

      - alert: OttlaDiskAlmostFull
        expr: ottla_disk_usable_bytes / ottla_disk_total_bytes < 0.1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.directory }} on {{ $labels.instance }} has less than 10% free space."
          description: >-
            Once free space falls below the broker's reserve, writes will be rejected. Enlarge the volume, lower
            retention.ms or retention.bytes on the largest topics, or move partitions to other brokers. Never delete
            individual log files by hand.

      - alert: OttlaDiskFull
        expr: max_over_time(ottla_disk_low_space[1m]) == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.directory }} on {{ $labels.instance }} has only its reserved space left."
          description: >-
            Producers to its partitions get KAFKA_STORAGE_ERROR, but consumers are unaffected. If the cluster can spare
            this one broker, writes continue instead, until the broker halts. Lower retention.ms or retention.bytes on
            the largest topics, delete records or topics, or enlarge the volume. Writes then resume without a restart.

      - alert: OttlaDiskHangs
        expr: max_over_time(ottla_disk_hanging[1m]) == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has stepped down, because fsyncs to its disk are hanging."
          description: >-
            Other brokers have taken over its partitions, and any without another in-sync replica are offline. Check the
            broker's log for the directory, then repair the disk or its connection. The broker rejoins once the fsync
            completes.

      - alert: OttlaBrokerRefusesClients
        expr: max_over_time(ottla_broker_refusing_clients[1m]) == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is fenced, and is closing all client connections."
          description: >-
            Other brokers have taken over its partitions, and any without another in-sync replica are offline. Unless
            OttlaDiskHangs is also firing, repair its network connection to the controllers. The broker rejoins with its
            next heartbeat.

      - alert: OttlaUploadsBehind
        expr: ottla_tiering_due_bytes > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.topic }}-{{ $labels.partition }} has {{ $value | humanize1024 }}B waiting to be uploaded to tiered storage."
          description: >-
            The remote store is unavailable, full, too slow, or denying access. Segments stay on local disk until they
            have been uploaded. Check the leader's log for the error.

      - alert: OttlaDiskFillsWithoutUploads
        expr: >-
          ottla_disk_usable_bytes / (-deriv(ottla_disk_usable_bytes[15m]) > 0) < 3 * 86400
          and on (job) ALERTS{alertname="OttlaUploadsBehind", alertstate="firing"}
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.directory }} on {{ $labels.instance }} will be full in {{ $value | humanizeDuration }}."
          description: >-
            Uploads to tiered storage are behind, so segments can't be deleted from local disk. Repair the remote store
            before the disk fills up, or enlarge the volume. Lowering local.retention.ms won't help.

      - alert: OttlaRemoteReadsFail
        expr: >-
          increase(kafka_server_brokertopicmetrics_remotefetcherrors_total{topic!=""}[2m]) > 0
          or max without (partition) (ottla_tiering_unreadable) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} can't read {{ $labels.topic }} from tiered storage."
          description: >-
            Tiered storage is unavailable, or a segment is missing, corrupt or not listed in the remote log metadata.
            Consumers that read old records will wait or get errors. Check the broker's log for the cause.

      - alert: OttlaCertificateExpiresSoon
        expr: min by (job, instance, connector, subject) (ottla_certificate_expiry_timestamp_seconds) - time() < 30 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The certificate {{ $labels.subject }} on {{ $labels.instance }} expires in {{ $value | humanizeDuration }}."
          description: >-
            Once it expires, clients and other nodes won't be able to connect. Replace the file with a renewed
            certificate. You don't need to restart the node or connector. If the alert persists, its log explains why
            the new file was rejected.

      - alert: OttlaNodeOverloaded
        expr: rate(ottla_event_loop_lag_seconds_sum[5m]) > 0.3
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Requests are waiting for the event loop on {{ $labels.instance }}."
          description: >-
            A node serves all requests on one thread, and that thread is running late more than 30% of the time. If the
            node is using a whole CPU core, have producers send larger batches, set quotas, or add brokers. Otherwise,
            it is waiting for its disk, or is being starved of CPU by the machine or a container limit.

      - alert: OttlaNodeMemoryHigh
        expr: process_resident_memory_bytes > 1e9 and on (job, instance) ottla_node_info
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is using more than 1 GB of memory."
          description: >-
            The node is using more memory than the sizing guide allows for, not counting the page cache. If usage grows
            with the number of partitions or clients, add memory or brokers. If it keeps rising under a steady load,
            check `ottla status`, and restart the nodes one at a time before memory runs out.

      - alert: OttlaTransactionOpenTooLong
        expr: ottla_transactions_oldest_age_seconds > 60
        for: 4m
        labels: {severity: warning}
        annotations:
          summary: "A transaction has been open for {{ $value | humanizeDuration }}."
          description: >-
            Consumers that use read_committed can't read past the transaction's first record. Find its producer with
            `ottla transactions`. Restart that producer to abort the transaction, and lower its transaction.timeout.ms.

      # Fires when one transaction has blocked a partition for longer than any transaction known to a coordinator has
      # been open.
      - alert: OttlaTransactionHanging
        expr: >-
          ottla_transactions_held_offset == ottla_transactions_held_offset offset 5m
          unless on (job) ottla_transactions_oldest_age_seconds > 240
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A transaction is hanging in {{ $labels.topic }}-{{ $labels.partition }} at offset {{ $value | printf \"%.0f\" }}."
          description: >-
            No running coordinator knows about this transaction, so it will never time out. Consumers that use
            read_committed can't read past it, and compaction stops there too. If a broker is down, start it first.
            Otherwise, `ottla status` prints the command to abort the transaction.

      - alert: OttlaShareJobsDeleted
        expr: increase(ottla_share_deleted_records_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "On {{ $labels.instance }}, records were deleted before a share group finished them."
          description: >-
            The group has skipped these jobs, and its workers received no error. The broker's log names the group and
            the offsets: search it for "may have missed records". Send the jobs again, and raise the topic's
            retention or add workers.

      # The next two rules require metrics from the console or from a lag exporter.
      - alert: OttlaGroupBehind
        expr: max by (job, group) (kafka_consumergroup_group_lag_seconds) > 300
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The group {{ $labels.group }} is {{ $value | humanizeDuration }} behind."
          description: >-
            The group's consumers are slower than the producers, or aren't running. Add consumers (up to one per
            partition), or make them faster. Raise retention.ms in the meantime, because the group will miss any records
            that expire before it reads them. If the group is no longer used, delete it.

      - alert: OttlaGroupStuck
        expr: >-
          count by (job, consumergroup, topic) (min_over_time(kafka_consumergroup_lag[5m]) > 0
          and changes(kafka_consumergroup_current_offset[5m]) == 0
          unless on (consumergroup, topic, partition) ALERTS{alertname="OttlaConsumerStalled"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The group {{ $labels.consumergroup }} is not advancing in {{ $labels.topic }}."
          description: >-
            Records are waiting, but the group isn't committing offsets and hasn't reported why. Its consumers are down,
            keep rebalancing, or are blocked on a record. Run `ottla status`, and check the log of the consumer that
            owns the partition. Only consumers with a dead-letter topic can report and skip a blocking record.

      - alert: OttlaConnectTaskFailed
        expr: max_over_time(kafka_connect_connector_task_status{status="failed"}[2m]) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Task {{ $labels.task }} of the connector {{ $labels.connector }} has failed."
          description: >-
            The task isn't moving any records, and restarting it hasn't helped. Run `ottla connect` to see the error,
            then fix the connector's configuration or the external system. The task will resume where it left off.

      - alert: OttlaConnectTaskWarning
        expr: ottla_connect_task_warning == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Task {{ $labels.task }} of the connector {{ $labels.connector }} needs attention."
          description: >-
            The task is running, but isn't doing all of its work. {{ $labels.warning }} Run `ottla connect` to see the
            full warning.

      # These rules require metrics from the console.
      - alert: OttlaBackupFailing
        expr: >-
          ottla_backup_age_seconds > ottla_backup_age_max_seconds or ottla_backup_omissions > 0
          or ottla_backup_status_unreadable
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The latest restore point is overdue, incomplete or unknown.
          description: >-
            Restoring now would lose data. Check that the backup is running. Its log shows what it is waiting for, and
            what is missing from the restore point.

      # If one Prometheus monitors several clusters, copy this rule for each one and add its `job` to the selector.
      - alert: OttlaBackupMissing
        expr: absent(ottla_backup_age_seconds)
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: No backup has been reported for an hour.
          description: >-
            Either the cluster has no restore point, or Prometheus can't see it. Check that the backup is running, that
            Prometheus is scraping the console, and that its user can read the _backup-status topic. Silence this alert
            at a standby site, during a long first copy, or if the cluster doesn't need a backup.

      - alert: OttlaStandbyBehind
        expr: ottla_standby_age_seconds > ottla_standby_age_max_seconds or ottla_standby_ready == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The standby {{ $labels.instance }} is not ready to be promoted.
          description: >-
            Promoting it now would be slow or would lose data. Check that the backup is running, and read the standby's
            log.

      - alert: OttlaConsumerStalled
        # Connect reports the same waits, plus those for sinks without a dead-letter topic. The stall gauges don't
        # identify a record, so they are only used for consumers that haven't reported a wait.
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
            {{ $labels.consumer }} {{ if $labels.offset }}has been blocked at
            {{ if eq $labels.offset "-1" }}a timer or a held-back result{{ else }}offset {{ $labels.offset }}{{ end }} of
            {{ $labels.topic }}-{{ $labels.partition }} since {{ $value | humanizeTimestamp }}, after
            {{ or $labels.error_class "a call that hasn't returned" }}{{ else }}is stalled{{ end }}.
          description: >-
            {{ if $labels.offset -}}
            Later records with the same key or partition are also blocked until you fix the cause. If the
            consumer has a dead-letter topic, you can skip the record instead. Use the console, or run
            `ottla groups skip '{{ reReplaceAll "'" "'\\''" $labels.consumer }}'
            --at={{ $labels.topic }}-{{ $labels.partition }}{{ if ne $labels.offset "-1" }}@{{ $labels.offset }}{{ end }}`.
            {{- else -}}
            It has work to do, but isn't making progress. For a connector, `ottla connect` shows why. For a
            Streams application, check its log or `app.health`. The consumer resumes once you fix the cause.
            {{- end }}

      - alert: OttlaDeadLettersOpen
        expr: max by (job, topic, consumer) (ottla_dead_letters_open) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.consumer }} has {{ $value }} open dead letters in {{ $labels.topic }}."
          description: >-
            These records weren't processed. Use `ottla dead-letters` or the console to see why. Fix the cause, then
            replay or discard them before the topic's retention deletes them.

      - alert: OttlaDeadLetterExpiring
        expr: min by (job, topic, consumer) (ottla_dead_letters_expiry_seconds) < time() + 3 * 86400
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            An open dead letter from {{ $labels.consumer }} in {{ $labels.topic }} may be deleted as early as
            {{ $value | humanizeTimestamp }}.
          description: >-
            If that happens, its record will never be processed. Replay or discard the dead letter, or raise the topic's
            `retention.ms`. Without the DescribeConfigs ACL on the topic, the console can't read the retention, so it
            reports every open dead letter.
