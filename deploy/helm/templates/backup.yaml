{{- $backup := .Values.backup }}
{{- if and $backup.url (not .Values.restore.follow) }}
{{- if not $backup.secret }}{{ fail "Set backup.secret to a Secret with OTTLA_BACKUP_KEY." }}{{ end }}
{{- if eq $backup.url .Values.restore.url }}{{ fail "A restored cluster needs a new backup.url." }}{{ end }}
{{- $this := dict "root" . "role" "backup" "store" $backup "writesToStore" true }}
apiVersion: apps/v1
kind: Deployment
metadata: {{ include "ottla.metadata" $this }}
spec:
  strategy: {type: Recreate} # only one backup process may write to a URL at a time
  progressDeadlineSeconds: 86400 # it isn't ready until its first full copy is complete
  selector: {matchLabels: {{ include "ottla.selector" $this }}}
  template:
    metadata: {{ include "ottla.podMetadata" $this }}
    spec:
      {{- include "ottla.pod" $this | nindent 6 }}
      containers:
        - name: backup
          {{- include "ottla.clientContainer" $this | nindent 10 }}
          command: [/etc/kafka/production/run-backup, {{ quote $backup.url }}, --follow, --keep={{ $backup.keep }}]
          readinessProbe: {exec: {command: [ottla, health]}, timeoutSeconds: 6}
        {{- include "ottla.extraContainers" $this | nindent 8 }}
{{- end }}
