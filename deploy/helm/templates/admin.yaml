{{- $users := include "ottla.users" . | splitList " " }}
{{- $restore := .Values.restore }}
{{- $this := dict "root" . "role" "admin" "users" $users "store" (empty $restore.url | ternary .Values.backup $restore) }}
{{- /* `backup hand-over` needs to write to the old backup. Standbys must never do that, and neither must drills, which
are recognized by having no backup of their own. */}}
{{- $_ := set $this "writesToStore" (and $restore.url $restore.at .Values.backup.url) }}
apiVersion: v1
kind: ConfigMap
metadata: {{ include "ottla.metadata" (dict "root" . "suffix" "scripts") }}
data: {{- (.Files.Glob "files/*").AsConfig | nindent 2 }}
---
# Keeps the users' passwords in sync with their Secret. Administrators also run commands here with `kubectl exec`, so
# that the nodes never need the administrator's key.
apiVersion: apps/v1
kind: Deployment
metadata: {{ include "ottla.metadata" $this }}
spec:
  progressDeadlineSeconds: 86400 # it waits for the brokers, which may be restoring a backup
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
