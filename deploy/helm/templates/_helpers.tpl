{{/* Unless noted otherwise, these templates take a dict with `root` (the chart's context) and `role` (such as
"broker"). */}}

{{/* The prefix for every object's name. Takes the chart's context. */}}
{{- define "ottla.fullname" -}}
{{- $name := .Values.fullnameOverride | default .Release.Name }}
{{- if gt (len $name) 40 }}{{ fail "The release name is longer than 40 characters. Set a shorter fullnameOverride." }}{{ end }}
{{- $name }}
{{- end }}

{{/* A role's values merged over the shared `pods` values, as JSON. */}}
{{- define "ottla.group" -}}
{{- $own := get .root.Values .role | default dict | deepCopy }}
{{- $group := mergeOverwrite (.root.Values.pods | default dict | deepCopy) $own }}
{{- if ($own.serviceAccount).annotations }}{{ $_ := unset $group.serviceAccount "name" }}{{ end }}
{{- if and .root.Values.development (has .role (list "controller" "broker")) }}
{{- $_ := set $group "replicas" (eq .role "broker" | ternary 1 0) }}
{{- end }}
{{- toJson $group }}
{{- end }}

{{- define "ottla.replicas" -}}
{{ (include "ottla.group" . | fromJson).replicas | int }}
{{- end }}

{{- define "ottla.image" -}}
{{ (include "ottla.group" . | fromJson).image | default .root.Values.image | required "Set `image` to Ottla's image in your registry." }}
{{- end }}

{{/* A space-separated list of the roles that have pods. Takes the chart's context. */}}
{{- define "ottla.roles" -}}
broker admin
{{- range list "controller" "connect" "registry" "console" }}
{{- if include "ottla.replicas" (dict "root" $ "role" .) | int }} {{ . }}{{ end }}
{{- end }}
{{- if .Values.backup.url }} backup{{ end }}
{{- end }}

{{/* The labels that select a role's pods, or all of the release's pods if no role is given. */}}
{{- define "ottla.selector" -}}
{{- $labels := dict "app.kubernetes.io/name" (.root.Values.nameOverride | default .root.Chart.Name) "app.kubernetes.io/instance" .root.Release.Name }}
{{- with .role }}{{ $_ := set $labels "app.kubernetes.io/component" . }}{{ end }}
{{- toJson $labels }}
{{- end }}

{{/* An object's metadata. Its name ends in `suffix`, which defaults to the role. Optional: `labels`,
`annotations`. */}}
{{- define "ottla.metadata" -}}
{{- $chart := .root.Chart }}
{{- $standard := dict "helm.sh/chart" (print $chart.Name "-" $chart.Version | replace "+" "_") "app.kubernetes.io/version" $chart.AppVersion "app.kubernetes.io/managed-by" .root.Release.Service }}
{{- $metadata := dict "name" (print (include "ottla.fullname" .root) "-" (.suffix | default .role)) "namespace" .root.Release.Namespace }}
{{- $_ := set $metadata "labels" (merge (include "ottla.selector" . | fromJson) $standard (.labels | default dict) (.root.Values.commonLabels | default dict)) }}
{{- with merge dict (.annotations | default dict) (.root.Values.commonAnnotations | default dict) }}{{ $_ := set $metadata "annotations" . }}{{ end }}
{{- toJson $metadata }}
{{- end }}

{{/* The fully qualified name of a role's Service. Each pod's host name is a subdomain of it. */}}
{{- define "ottla.host" -}}
{{ include "ottla.fullname" .root }}-{{ .role }}.{{ .root.Release.Namespace }}.svc.{{ .root.Values.clusterDomain }}
{{- end }}

{{/* A comma-separated list of the addresses of a role's first `count` pods, using `port`. */}}
{{- define "ottla.addresses" -}}
{{- range $index := until (min .count (include "ottla.replicas" .) | int) }}
{{- if $index }},{{ end }}{{ include "ottla.fullname" $.root }}-{{ $.role }}-{{ $index }}.{{ include "ottla.host" $ }}:{{ $.port }}
{{- end }}
{{- end }}

{{/* Formats the setting value that it is given. Left to itself, Helm would print 604800000 as 6.048e+08. */}}
{{- define "ottla.setting" -}}
{{ kindIs "string" . | ternary . (toJson .) }}
{{- end }}

{{- define "ottla.servicePorts" -}}
{connect: 8083, registry: 8081, console: 9021}
{{- end }}

{{/* The Kafka users whose passwords are stored in the Secret. Takes the chart's context. */}}
{{- define "ottla.users" -}}
admin connect registry console prometheus
{{- end }}

{{/* The values that can't be changed by a rolling restart of a role's nodes, as JSON. Fails if any of them has
changed. */}}
{{- define "ottla.fixedValues" -}}
{{- $values := .root.Values }}
{{- $storage := (include "ottla.group" . | fromJson).storage }}
{{- $fixed := dict "nameOverride" ($values.nameOverride | default .root.Chart.Name) "clusterDomain" $values.clusterDomain "development" $values.development }}
{{- $_ := set $fixed (print .role ".storage.size") $storage.size }}
{{- $_ := set $fixed (print .role ".storage.className") ($storage.className | default "") }}
{{- if ne $values.external.type "None" }}{{ $_ := set $fixed "external.type" $values.external.type }}{{ end }}
{{- if eq $values.external.type "NodePort" }}{{ $_ := set $fixed "external.firstPort" (int $values.external.firstPort) }}{{ end }}
{{- $running := lookup "apps/v1" "StatefulSet" .root.Release.Namespace (print (include "ottla.fullname" .root) "-" .role) }}
{{- range $key, $old := dig "metadata" "annotations" "ottla/fixed-values" "{}" $running | fromJson }}
{{- if and (hasKey $fixed $key) (ne (toJson $old) (get $fixed $key | toJson)) }}
{{- $remedy := "" }}
{{- if hasSuffix ".size" $key }}{{ $remedy = " To enlarge a disk, edit its PersistentVolumeClaim." }}{{ end }}
{{- if hasPrefix "external." $key }}{{ $remedy = " Changing it would disconnect all external clients at once. If you accept that, first upgrade with external.type=None." }}{{ end }}
{{- fail (printf "%s can't be changed in a running release. Set it back to %s.%s" $key (toJson $old) $remedy) }}
{{- end }}
{{- end }}
{{- toJson $fixed }}
{{- end }}
