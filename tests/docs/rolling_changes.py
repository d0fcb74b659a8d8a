"""Alternative values for each Docker setup variable and each chart value that affects a node."""

from typing import Any

HARMLESS_SETTINGS = {
    "super.users": "User:ana",
    "ssl.principal.mapping.rules": "RULE:^CN=(.*)$/$1/",
    "sasl.enabled.mechanisms": "SCRAM-SHA-256",
    "scram-sha-256.sasl.jaas.config": "org.apache.kafka.common.security.scram.ScramLoginModule required;",
    "scram-sha-512.sasl.jaas.config": "org.apache.kafka.common.security.scram.ScramLoginModule required ;",
    "default.replication.factor": "2",
    "min.insync.replicas": "1",
    "log.flush.interval.messages": "2",
    "auto.create.topics.enable": "true",
    "log.segment.bytes": "1073741824",
    "offsets.topic.segment.bytes": "104857600",
    "transaction.state.log.segment.bytes": "104857600",
    "share.coordinator.state.topic.segment.bytes": "104857600",
    "ottla.audit.log.file": "/dev/stderr",
    "ottla.metrics.listener": "0.0.0.0:9404",
    "ssl.allow.san.changes": "false",
    "listener.name.external.ssl.allow.san.changes": "true",
    "controller.quorum.auto.join.enable": "false",
}
"""Settings of nodes that are changed together, and must work."""
HARMFUL_SETTINGS = {
    "ssl.client.auth": "none",
    "ssl.keystore.location": "/missing",
    "ssl.truststore.location": "/etc/ssl/certs/ca-certificates.crt",
    "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,CLUSTER:SSL,CLIENTS:SASL_SSL,EXTERNAL:SASL_SSL",
    "controller.listener.names": "CLUSTER",
    "authorizer.class.name": "kafka.security.authorizer.AclAuthorizer",
    "log.dirs": "/read-only",
    "node.id": "7",
    "process.roles": "broker,controller",
    "listeners": "OTHER://:9099",
    "advertised.listeners": "OTHER://other:9099",
    "controller.quorum.bootstrap.servers": "controller-1",
}
"""Each of these must stop an upgrade at its first node."""
HARMFUL_FOR_BROKERS = {"inter.broker.listener.name": "CLIENTS"}

DOCKER_VARIABLES = {
    "OTTLA_IMAGE": "ottla:7.6.0",
    "PUBLIC_HOST": "127.0.0.1",
    "CONSOLE_HOST": "console.other.localhost",
    "REGISTRY_HOST": "registry.other.localhost",
    "CONNECT_HOST": "connect.other.localhost",
    "BACKUP_URL": "/backups/first",
    "BACKUP_DIRECTORY": "./backups",
    "BACKUP_KEEP": "7d",
    "BACKUP_ENV": "./backup.env",
    "RESTORE_DIRECTORY": "./backups",
}
"""The variables of `.env`, which are changed together with `HARMLESS_SETTINGS`."""

HARMLESS_VALUES: dict[str, Any] = {
    "config": HARMLESS_SETTINGS | {"listener.name.external.ssl.allow.san.changes": "false"},
    "external.host": "localhost",
    "external.annotations": {"team": "data"},
    "imagePullPolicy": "Never",
    "imagePullSecrets": [{"name": "registry"}],
    "commonLabels": {"team": "data"},
    "commonAnnotations": {"team": "data"},
    "pods": {"env": [{"name": "TZ", "value": "Europe/Madrid"}]},
    "controller.resources": {"requests": {"cpu": "20m"}},
    "broker.resources": {"requests": {"cpu": "20m"}},
    "broker.replicas": 4,
    "zones.label": "kubernetes.io/os",
    "zones.asRacks": False,
    "secrets.renewal": 1,
    "secrets.duration": "2160h",
    "secrets.authorities": ["first", "second"],
    "networkPolicy.enabled": False,
    "networkPolicy.clients": [{"ipBlock": {"cidr": "0.0.0.0/0"}}],
    "networkPolicy.metrics": [],
    "podSecurityContext.runAsUser": 1000,  # unchanged: kind's volumes ignore fsGroup, so the owner must stay
    "podSecurityContext.fsGroup": 1001,
    "containerSecurityContext.readOnlyRootFilesystem": False,
    "restore.window": "2h",
    "restore.brokers": 3,
    "restore.keepExpired": True,
    "restore.secret": "absent",
}
REFUSED_VALUES: dict[str, Any] = {
    "image": "ottla:typo",
    "development": True,
    "nameOverride": "other",
    "fullnameOverride": "other",
    "clusterDomain": "other.local",
    "controller.replicas": 4,
    "controller.storage": {"size": "6Gi"},
    "broker.storage": {"className": "fast"},
    "external.type": "LoadBalancer",
    "external.firstPort": 31090,
    "external.loadBalancerSourceRanges": ["10.0.0.0/8"],
    "secrets.create": False,
    "secrets.issuerRef": {"name": "hospital"},
    "restore.follow": True,
    "restore.url": "s3://bucket",
}
HARMFUL_VALUES: dict[str, Any] = {
    "config": {"ssl.client.auth": "none"},
    "restore.at": "2026-03-01T14:29:57.120Z",
    "restore.claim": "absent",
    "secrets.trust": "absent",
}
