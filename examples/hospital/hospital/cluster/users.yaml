# With `--secure`, each program has its own least-privilege user. A trailing * matches any name with that prefix.

users:
  admissions: {password: !env PASSWORD_ADMISSIONS}
  monitoring: {password: !env PASSWORD_MONITORING}
  laboratory: {password: !env PASSWORD_LABORATORY}
  pharmacy: {password: !env PASSWORD_PHARMACY}
  billing: {password: !env PASSWORD_BILLING}
  board: {password: !env PASSWORD_BOARD}
  registry: {password: !env PASSWORD_REGISTRY}
  connect: {password: !env PASSWORD_CONNECT}

acls:
  admissions:  # doesn't write records itself, but needs `write` to register its schemas
    - {allow: [read, write], topic: [patients, admissions, prescriptions]}
    - {allow: read, group: admissions}
  monitoring:
    - {allow: read, topic: [admissions, vitals]}
    - {allow: write, topic: [pulses, alerts]}
    - {allow: [read, write, create, describe_configs, alter_configs], topic: monitoring-*}
    - {allow: [read, describe_configs], group: monitoring}
    - {allow: write, transactional_id: monitoring-*}
  laboratory:
    - {allow: read, topic: [admissions, hl7-results]}
    - {allow: write, topic: [hl7-orders, lab-results]}
    - {allow: [read, write, create], topic: laboratory-*}
    - {allow: read, group: laboratory}
  pharmacy:
    - {allow: read, topic: prescriptions}
    - {allow: write, topic: dispensed}
    - {allow: [read, write, create], topic: pharmacy-*}
    - {allow: [read, describe_configs], group: pharmacy}
  billing:
    - {allow: read, topic: admissions}
    - {allow: write, topic: bills}
    - {allow: [read, write, create], topic: billing-*}
    - {allow: read, group: billing}
    - {allow: write, transactional_id: billing}
  board:
    - {allow: read, topic: [patients, admissions, pulses, alerts, lab-results, prescriptions, dispensed, bills]}
    - {allow: write, topic: board-dead-letters}
  registry:
    - {allow: [read, write, create, describe_configs], topic: _schemas}
    - {allow: write, transactional_id: schema-registry*}
  connect:
    - {allow: [read, write, create, describe_configs], topic: connect-*}
    - {allow: write, topic: [patients, admissions, prescriptions, vitals, hl7-results]}
    - {allow: read, topic: hl7-orders}
    - {allow: read, group: connect-*}
    - {allow: write, transactional_id: connect-*}
