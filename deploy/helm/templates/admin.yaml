{{- $users := include "ottla.users" . | splitList " " }}
{{- $restore := .Values.restore }}
{{- $this := dict "root" . "role" "admin" "users" $users "store" (empty $restore.url | ternary .Values.backup $restore) }}
{{- /* `backup hand-over` writes to the old backup. A standby must not, nor a drill, which has no backup of its own. */}}
{{- $_ := set $this "writesToStore" (and $restore.url $restore.at .Values.backup.url) }}
apiVersion: v1
kind: ConfigMap
metadata: {{ include "ottla.metadata" (dict "root" . "suffix" "scripts") }}
data: {{- (.Files.Glob "files/*").AsConfig | nindent 2 }}
---
# Keeps the users' passwords equal to their Secret. The administrator's commands run here too, with `kubectl exec`,
# so no node needs the administrator's key.
apiVersion: apps/v1
kind: Deployment
metadata: {{ include "ottla.metadata" $this }}
spec:
  progressDeadlineSeconds: 86400 # it is ready only after the brokers, which may restore a backup first
  selector: {matchLabels: {{ include "ottla.selector" $this }}}
  template:
    metadata: {{ include "ottla.podMetadata" $this }}
    spec:
      {{- include "ottla.pod" $this | nindent 6 }}
      terminationGracePeriodSeconds: 1
      containers:
        - name: admin
          {{- include "ottla.clientContainer" $this | nindent 10 }}
          {{- if .Values.restore.follow }}
          command: [sleep, infinity]
          {{- else }}
          command: [bash, /scripts/keep-users.sh]
          args: {{ .Values.backup.url | empty | ternary $users (append $users "CN=backup") | toJson }}
          readinessProbe: {exec: {command: [test, -e, /tmp/users-are-current]}, periodSeconds: 5, timeoutSeconds: 5}
          {{- end }}
        {{- include "ottla.extraContainers" $this | nindent 8 }}
