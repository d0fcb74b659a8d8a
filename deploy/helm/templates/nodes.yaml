{{- $name := include "ottla.fullname" . }}
{{- if .Release.IsUpgrade }}
{{- $selector := include "ottla.selector" (dict "root" . "role" "broker") }}
{{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items }}
{{- if and (eq (toJson .spec.selector.matchLabels) $selector) (ne .metadata.name (print $name "-broker")) }}
{{- fail (print "Changing the name would replace the cluster with an empty one. Set fullnameOverride to " (trimSuffix "-broker" .metadata.name) ", or install another release.") }}
{{- end }}
{{- end }}
{{- end }}
{{- if and .Values.development (or .Values.restore.at .Values.restore.follow) }}
{{- fail "A development cluster can't be installed from a backup. Remove `development` or `restore`." }}
{{- end }}
{{- $config := .Values.config | default dict | deepCopy }}
{{- if .Values.development }}
{{- range list "default" "offsets.topic" "transaction.state.log" "share.coordinator.state.topic" }}
{{- $config = merge $config (dict (print . ".replication.factor") 1) }}
{{- end }}
{{- $config = merge $config (dict "min.insync.replicas" 1 "transaction.state.log.min.isr" 1 "share.coordinator.state.topic.min.isr" 1) }}
{{- end }}
{{- if and .Values.restore.url (gt (int .Values.restore.brokers) (int .Values.broker.replicas)) }}
{{- fail "restore.brokers is greater than broker.replicas. If the restore is complete, remove restore.url." }}
{{- end }}
{{- range $role := .Values.development | ternary (list "broker") (list "controller" "broker") }}
{{- $this := dict "root" $ "role" $role "store" $.Values.restore }}
{{- $group := include "ottla.group" $this | fromJson }}
{{- $annotations := dict "prometheus.io/scrape" "true" "prometheus.io/port" "9404" "kubectl.kubernetes.io/default-container" $role }}
{{- if $.Values.restore.follow }}{{ $_ := set $annotations "ottla/standby" "true" }}{{ end }}
{{- $_ := set $this "podAnnotations" $annotations }}
{{- if and (eq $role "broker") (include "ottla.hasRacks" $) }}
{{- $_ := set $this "callsKubernetes" true }}
{{- $_ := set $this "initContainers" (list (include "ottla.rackContainer" $this | fromYaml)) }}
{{- end }}
---
apiVersion: v1
kind: Service
metadata: {{ include "ottla.metadata" $this }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # nodes must reach each other to become ready
  selector: {{ include "ottla.selector" $this }}
  ports: [{name: metrics, port: 9404}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{ include "ottla.metadata" $this }}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {{ include "ottla.selector" $this }}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{ include "ottla.metadata" (dict "root" $ "role" $role "annotations" (dict "ottla/fixed-values" (include "ottla.fixedValues" $this))) }}
spec:
  serviceName: {{ $name }}-{{ $role }}
  replicas: {{ $group.replicas }}
  podManagementPolicy: Parallel
  updateStrategy: {type: OnDelete} # upgrade.yaml deletes each pod once it is safe to stop
  selector: {matchLabels: {{ include "ottla.selector" $this }}}
  template:
    metadata: {{ include "ottla.podMetadata" $this }}
    spec:
      {{- include "ottla.pod" $this | nindent 6 }}
      terminationGracePeriodSeconds: 120
      containers:
        - name: {{ $role }}
          {{- include "ottla.container" $this | nindent 10 }}
            - name: CLUSTER_ID # stays the same on a reinstall, which reuses the old volumes
              value: {{ print $.Release.Namespace "/" $name ($.Values.development | ternary "/development" "") | sha256sum | trunc 16 | b64enc | trimSuffix "==" }}
            {{- with $.Values.restore }}
            {{- if or .at .follow }}
            - {name: OTTLA_RESTORE_FOLLOW, value: {{ quote .follow }}}
            - {name: OTTLA_RESTORE_WINDOW, value: {{ quote .window }}}
            - {name: OTTLA_RESTORE_URL, value: {{ quote .url }}}
            - {name: OTTLA_RESTORE_AT, value: {{ quote .at }}}
            - {name: OTTLA_RESTORE_BROKERS, value: {{ until (int .brokers) | join "," | quote }}}
            - {name: OTTLA_RESTORE_KEEP_EXPIRED, value: {{ quote .keepExpired }}}
            {{- end }}
            {{- end }}
            {{- if $.Values.development }}
            - {name: KAFKA_PROCESS_ROLES, value: "broker,controller"}
            - name: KAFKA_CONTROLLER_QUORUM_VOTERS
              value: 0@{{ include "ottla.addresses" (dict "root" $ "role" "broker" "count" 1 "port" 9093) }}
            {{- else }}
            - {name: KAFKA_PROCESS_ROLES, value: {{ $role }}}
            - name: KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS
              value: {{ include "ottla.addresses" (dict "root" $ "role" "controller" "count" $.Values.controller.replicas "port" 9093) }}
            {{- end }}
            {{- range $key, $value := mergeOverwrite (deepCopy $config) ($group.config | default dict) }}
            - name: KAFKA_{{ $key | replace "_" "__" | replace "-" "___" | replace "." "_" | upper }}
              value: {{ include "ottla.setting" $value | quote }}
            {{- end }}
          command:
            - bash
            - -ec
            - |
              index=${HOSTNAME##*-}
              host=$HOSTNAME.{{ include "ottla.host" $this }}
              {{- if eq $role "controller" }}
              export KAFKA_NODE_ID=$((1000 + index)) KAFKA_CONTROLLER_QUORUM_AUTO_JOIN_ENABLE=true
              export KAFKA_LISTENERS=CONTROLLER://:9093 KAFKA_ADVERTISED_LISTENERS=CONTROLLER://$host:9093
              {{- else }}
              export KAFKA_NODE_ID=$index KAFKA_LISTENERS=CLUSTER://:9091,CLIENTS://:9092
              export KAFKA_ADVERTISED_LISTENERS=CLUSTER://$host:9091,CLIENTS://$host:9092
              {{- if $.Values.development }}
              KAFKA_LISTENERS+=,CONTROLLER://:9093 KAFKA_ADVERTISED_LISTENERS+=,CONTROLLER://$host:9093
              {{- end }}
              {{- with $.Values.external }}
              {{- if eq .type "NodePort" }}
              KAFKA_LISTENERS+=,EXTERNAL://:9094 KAFKA_ADVERTISED_LISTENERS+=,EXTERNAL://{{ .host }}:$(({{ .firstPort }} + index))
              {{- else if eq .type "LoadBalancer" }}
              KAFKA_LISTENERS+=,EXTERNAL://:9094 KAFKA_ADVERTISED_LISTENERS+=,EXTERNAL://broker-$index.{{ .host }}:9094
              {{- end }}
              {{- end }}
              [ ! -s /tmp/rack ] || export KAFKA_BROKER_RACK=$(</tmp/rack)
              {{- end }}
              exec /etc/kafka/production/run-node
          ports: [{name: metrics, containerPort: 9404}]
          startupProbe:
            httpGet: {path: /health, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: {{ if $.Values.restore.url }}300000{{ else }}900{{ end }} # a restore can take days
          livenessProbe: {httpGet: {path: /health, port: metrics}, timeoutSeconds: 10, failureThreshold: 12}
          readinessProbe: {httpGet: {path: /ready, port: metrics}, periodSeconds: 3, timeoutSeconds: 5}
        {{- include "ottla.extraContainers" $this | nindent 8 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: {{ $group.storage.size }}}}
        {{- with $group.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
{{- end }}
