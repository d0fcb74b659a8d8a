{{- /* Before an upgrade changes anything, start a pod to try out each new image. The Job that watches this pod uses the
image that is already running, because a Job with a bad image couldn't report what went wrong. */}}
{{- $name := include "ottla.fullname" . }}
{{- $admin := lookup "apps/v1" "Deployment" .Release.Namespace (print $name "-admin") }}
{{- if and .Release.IsUpgrade (dig "status" "availableReplicas" 0 $admin) (not $admin.status.unavailableReplicas) }}
{{- $running := (first $admin.spec.template.spec.containers).image }}
{{- $images := list }}
{{- range include "ottla.roles" . | splitList " " }}{{ $images = append $images (include "ottla.image" (dict "root" $ "role" .)) }}{{ end }}
{{- with without (uniq $images) $running }}
{{- $hook := dict "when" "pre" "events" "pre-upgrade" "root" $ }}
{{- $this := dict "root" $ "role" "admin" "component" "images" "account" (print $name "-pre-upgrade") }}
apiVersion: apps/v1
kind: Deployment
metadata: {{ include "ottla.hookMetadata" (set (set $hook "suffix" "images") "weight" -2) }}
spec:
  selector: {matchLabels: {{ include "ottla.selector" (dict "root" $ "role" "images") }}}
  template:
    metadata: {{ include "ottla.podMetadata" $this }}
    spec:
      {{- include "ottla.placement" $this | nindent 6 }}
      terminationGracePeriodSeconds: 0
      containers:
        {{- range $index, $image := . }}
        - name: image-{{ $index }}
          {{- include "ottla.bareContainer" (set $this "image" $image) | nindent 10 }}
          command: [sleep, infinity]
        {{- end }}
---
{{- $query := include "ottla.labelQuery" (dict "root" $ "components" (list "images")) }}
{{- $args := list "/scripts/pending_pods.py" $query (int $.Values.upgrade.pendingSeconds | toString) }}
apiVersion: batch/v1
kind: Job
metadata: {{ include "ottla.hookMetadata" (set (set $hook "suffix" "check-images") "weight" -1) }}
spec: {{- include "ottla.hookJob" (dict "root" $ "when" "pre" "args" $args "image" $running) | nindent 2 }}
{{- end }}
{{- end }}
