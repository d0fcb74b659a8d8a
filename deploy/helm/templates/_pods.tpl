{{/* Templates shared by all pods. They take a dict with `root`, `role`, and optionally:
  users      the users whose passwords are mounted in the pod
  store      the `backup` or `restore` values, whose Secret and claim the pod should use. The claim is
             read-only unless `writesToStore` is set
  hook       the name of a hook. Hooks omit the role's extras, which may not exist yet or may never exit
  component  the pod's component label, if it differs from the role
*/}}

{{- define "ottla.podValues" -}}
{{- $group := include "ottla.group" . | fromJson }}
{{- if .hook }}{{ $group = omit $group "env" "envFrom" "volumes" "volumeMounts" "initContainers" "extraContainers" }}{{ end }}
{{- toJson $group }}
{{- end }}

{{/* A pod's metadata. It omits version labels, so that a new chart version doesn't by itself restart the nodes.
Optional: `podAnnotations`. */}}
{{- define "ottla.podMetadata" -}}
{{- $group := include "ottla.podValues" . | fromJson }}
{{- $values := .root.Values }}
{{- $selector := include "ottla.selector" (dict "root" .root "role" (.component | default .role)) | fromJson }}
{{- $labels := merge $selector (dict "app.kubernetes.io/managed-by" .root.Release.Service) ($group.podLabels | default dict) ($values.commonLabels | default dict) }}
{{- $annotations := merge dict ($group.podAnnotations | default dict) (.podAnnotations | default dict) ($values.commonAnnotations | default dict) }}
{{- /* Restart pods when the CAs change, to ensure that they trust a new CA and drop connections that rely on a removed
one. */}}
{{- $_ := set $annotations "ottla/authorities" (sortAlpha $values.secrets.authorities | join ",") }}
{{- /* Restart these pods for a new certificate. They would otherwise see it a minute later, when the old CA may be
gone. */}}
{{- if has .role (list "admin" "backup") }}
{{- $_ := set $annotations "ottla/certificate" (print (first $values.secrets.authorities) "/" (int $values.secrets.renewal)) }}
{{- end }}
{{- dict "labels" $labels "annotations" $annotations | toJson }}
{{- end }}

{{- define "ottla.serviceAccount" -}}
{{ ((include "ottla.group" . | fromJson).serviceAccount).name | default (print (include "ottla.fullname" .root) "-" .role) }}
{{- end }}

{{/* A pod's spec, without its containers and volumes. Set `callsKubernetes` to mount a service account token. */}}
{{- define "ottla.placement" -}}
{{- $group := include "ottla.podValues" . | fromJson }}
{{- $selector := include "ottla.selector" . -}}
enableServiceLinks: false # a Service named kafka would inject KAFKA_* variables
serviceAccountName: {{ .account | default (include "ottla.serviceAccount" .) }}
automountServiceAccountToken: {{ .callsKubernetes | default false }}
imagePullSecrets: {{ toJson .root.Values.imagePullSecrets }}
{{- $restricted := dict "runAsNonRoot" true "seccompProfile" (dict "type" "RuntimeDefault") "fsGroupChangePolicy" "OnRootMismatch" }}
securityContext: {{ mergeOverwrite $restricted (.root.Values.podSecurityContext | default dict) | toJson }}
{{- with pick $group "nodeSelector" "tolerations" "affinity" "priorityClassName" "topologySpreadConstraints" }}{{ toYaml . | nindent 0 }}{{ end }}
{{- if not (hasKey $group "topologySpreadConstraints") }}
topologySpreadConstraints:
  {{- range uniq (list .root.Values.zones.label "kubernetes.io/hostname") }}
  - {topologyKey: {{ . }}, maxSkew: 1, whenUnsatisfiable: ScheduleAnyway, labelSelector: {matchLabels: {{ $selector }}}}
  {{- end }}
{{- end }}
{{- if not (hasKey $group "affinity") }}
affinity: # the scheduler ignores the constraints above on machines that have no zone label
  podAntiAffinity:
    preferredDuringSchedulingIgnoredDuringExecution:
      - weight: 100
        podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {{ $selector }}}}
{{- end }}
{{- end }}

{{/* A pod's volumes, including its role's certificate. */}}
{{- define "ottla.volumes" -}}
{{- $name := include "ottla.fullname" .root }}
{{- $tls := print $name "-" .role "-tls" }}
{{- /* Hooks must tolerate missing Secrets, because Argo CD also runs them before it has created any. */}}
{{- $optional := not (empty .hook) -}}
- {name: ottla-tmp, emptyDir: {}}
- {name: ottla-scripts, configMap: {name: {{ $name }}-{{ .hook | default "scripts" }}}}
- name: ottla-secrets
  projected:
    sources:
      - secret:
          name: {{ $tls }}
          optional: {{ $optional }}
          items:
            - {key: tls.crt, path: tls.crt}
            - {key: tls.key, path: tls.key}
      - {{ .root.Values.secrets.trust | empty | ternary "secret" "configMap" }}:
          name: {{ .root.Values.secrets.trust | default $tls | quote }}
          optional: {{ $optional }}
          items: [{key: ca.crt, path: ca.crt}]
      {{- range .users }}
      - secret: {name: {{ $name }}-passwords, items: [{key: {{ . }}, path: {{ . }}.password}]}
      {{- end }}
{{- with (.store).claim }}
{{- /*
The kubelet changes the ownership of a writable volume's files to match fsGroup, even if the mount is read-only. That
must not happen to another cluster's backup. The release's own claim, however, must be writable in every pod, because
the kubelet may only do this on the first mount.
*/}}
{{- $isWritable := or $.writesToStore (eq . $.root.Values.backup.claim) }}
- {name: ottla-backups, persistentVolumeClaim: {claimName: {{ quote . }}, readOnly: {{ not $isWritable }}}}
{{- end }}
{{- $group := include "ottla.podValues" . | fromJson }}
{{- range $group.volumes }}
{{- if or (hasPrefix "ottla-" .name) (and $group.storage (eq .name "data")) }}
{{- fail (printf "Rename the volume %s in %s. The chart reserves the names ottla-* and, on nodes, the name data." .name $.role) }}
{{- end }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{/* A pod's spec, except for its containers, which the caller must add. `initContainers` run before the role's
own. */}}
{{- define "ottla.pod" -}}
{{- $group := include "ottla.podValues" . | fromJson -}}
{{ include "ottla.placement" . }}
volumes: {{- include "ottla.volumes" . | nindent 2 }}
{{- with concat (.initContainers | default list) ($group.initContainers | default list) }}
initContainers: {{ toJson . }}
{{- end }}
{{- end }}

{{/* The role's `extraContainers`, which go after its main container. */}}
{{- define "ottla.extraContainers" -}}
{{- with (include "ottla.podValues" . | fromJson).extraContainers }}{{ toYaml . }}{{ end }}
{{- end }}

{{/* The minimum that a container needs in order to start. `image` overrides the role's image. */}}
{{- define "ottla.bareContainer" -}}
image: {{ .image | default (include "ottla.image" .) | quote }}
imagePullPolicy: {{ .root.Values.imagePullPolicy }}
resources: {{ (include "ottla.group" . | fromJson).resources | toJson }}
securityContext: {{ toJson .root.Values.containerSecurityContext }}
{{- end }}

{{/* The settings common to all containers. They end with the `env` list, so that the caller can append to it. */}}
{{- define "ottla.container" -}}
{{- $group := include "ottla.podValues" . | fromJson -}}
{{ include "ottla.bareContainer" . }}
volumeMounts:
  - {name: ottla-tmp, mountPath: /tmp}
  - {name: ottla-scripts, mountPath: /scripts}
  - {name: ottla-secrets, mountPath: /etc/kafka/secrets}
  {{- if $group.storage }}
  - {name: data, mountPath: /var/lib/kafka/data}
  {{- end }}
  {{- if (.store).claim }}
  - {name: ottla-backups, mountPath: /backups, readOnly: {{ not .writesToStore }}}
  {{- end }}
  {{- with $group.volumeMounts }}{{ toYaml . | nindent 2 }}{{ end }}
{{- $sources := $group.envFrom | default list }}
{{- with (.store).secret }}{{ $sources = append $sources (dict "secretRef" (dict "name" . "optional" (ne $.role "backup"))) }}{{ end }}
{{- with $sources }}
envFrom: {{ toJson . }}
{{- end }}
env:
  - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
  {{- with $group.env }}{{ toYaml . | nindent 2 }}{{ end }}
{{- end }}

{{/* A container that can run `ottla-admin` or `run-backup`. */}}
{{- define "ottla.clientContainer" -}}
{{ include "ottla.container" . }}
  - name: OTTLA_BROKERS
    value: {{ include "ottla.addresses" (dict "root" .root "role" "broker" "count" 3 "port" 9091) }}
  {{- range $service, $port := omit (include "ottla.servicePorts" . | fromYaml) "console" }}
  {{- if (get $.root.Values $service).replicas }}
  - {name: {{ upper $service }}_URL, value: "https://{{ include "ottla.fullname" $.root }}-{{ $service }}:{{ $port }}"}
  {{- end }}
  {{- end }}
{{- end }}

{{/* Non-empty if zones are used as racks. Takes the chart's context. */}}
{{- define "ottla.hasRacks" -}}
{{ if and .Values.zones.asRacks (not .Values.development) }}true{{ end }}
{{- end }}

{{- define "ottla.rackContainer" -}}
name: rack
{{ include "ottla.bareContainer" . }}
command: [python3, /scripts/find_rack.py, $(MACHINE), {{ .root.Values.zones.label }}, /tmp/rack]
env: [{name: MACHINE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
volumeMounts: [{name: ottla-tmp, mountPath: /tmp}, {name: ottla-scripts, mountPath: /scripts}]
{{- end }}
