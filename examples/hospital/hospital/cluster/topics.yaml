# To create these topics on any cluster, run `REPLICAS=3 TIERED=false ottla apply topics.yaml`. It is safe to repeat.

x-topic: &topic {partitions: 1, replication_factor: !env REPLICAS}
x-forever: &forever {min.insync.replicas: 2, retention.ms: -1}
x-week: &week {min.insync.replicas: 2, retention.ms: 604800000}
x-minutes: &minutes {min.insync.replicas: 2, retention.ms: 600000, segment.ms: 300000}

topics:
  patients:
    <<: *topic
    # An erased name is gone from disk within a minute. A real hospital would allow days, and compact far less often.
    config: {min.insync.replicas: 2, cleanup.policy: compact, max.compaction.lag.ms: 20000, file.delete.delay.ms: 1000}
  admissions: {<<: *topic, partitions: 3, config: *forever}
  vitals:
    <<: *topic
    partitions: 3  # must match admissions, because the two topics are joined
    # With tiered storage, only the last few minutes stay on local disk. A real hospital would keep a day locally, and
    # years in total.
    config:
      min.insync.replicas: 2
      message.timestamp.type: LogAppendTime  # otherwise one fast clock closes every bed's window in its partition
      retention.ms: 86400000
      remote.storage.enable: !env TIERED
      local.retention.ms: 60000
      segment.ms: 60000
  pulses: {<<: *topic, partitions: 3, config: *minutes}
  alerts: {<<: *topic, config: *forever}
  hl7-orders: {<<: *topic, config: *week}
  hl7-results: {<<: *topic, config: *week}
  lab-results: {<<: *topic, config: *forever}
  prescriptions: {<<: *topic, config: *forever}
  dispensed: {<<: *topic, config: *forever}
  bills: {<<: *topic, partitions: 3, config: *forever}
  monitoring-dead-letters: {<<: *topic, config: *week}
  laboratory-dead-letters: {<<: *topic, config: *week}
  pharmacy-dead-letters: {<<: *topic, config: *week}
  billing-dead-letters: {<<: *topic, config: *forever}
  board-dead-letters: {<<: *topic, config: *week}
  connect-dead-letters: {<<: *topic, config: *week}

# The brokers track a share group's position, so its settings are stored on the brokers too. These are Ottla's
# defaults, but not Apache Kafka's.
groups:
  pharmacy:
    config: {share.auto.offset.reset: earliest, share.isolation.level: read_committed}
