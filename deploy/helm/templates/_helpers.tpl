{{/* Unless noted, these take a dict with `root` (the chart's context) and `role` (such as "broker"). */}}

{{/* Takes the chart's context. The start of the name of each object. */}}
{{- define "ottla.fullname" -}}
{{- $name := .Values.fullnameOverride | default .Release.Name }}
{{- if gt (len $name) 40 }}{{ fail "The release's name has more than 40 characters. Set a shorter fullnameOverride." }}{{ end }}
{{- $name }}
{{- end }}

{{/* The values of a role on top of those of `pods`, as JSON. */}}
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

{{/* Takes the chart's context. The roles that have pods, separated by spaces. */}}
{{- define "ottla.roles" -}}
broker admin
{{- range list "controller" "connect" "registry" "console" }}
{{- if include "ottla.replicas" (dict "root" $ "role" .) | int }} {{ . }}{{ end }}
{{- end }}
{{- if .Values.backup.url }} backup{{ end }}
{{- end }}

{{/* The labels that select the pods of a role, or without a role those of the release. */}}
{{- define "ottla.selector" -}}
{{- $labels := dict "app.kubernetes.io/name" (.root.Values.nameOverride | default .root.Chart.Name) "app.kubernetes.io/instance" .root.Release.Name }}
{{- with .role }}{{ $_ := set $labels "app.kubernetes.io/component" . }}{{ end }}
{{- toJson $labels }}
{{- end }}

{{/* The metadata of an object. Its name ends in `suffix`, by default the role. Optional: `labels`, `annotations`. */}}
{{- define "ottla.metadata" -}}
{{- $chart := .root.Chart }}
{{- $standard := dict "helm.sh/chart" (print $chart.Name "-" $chart.Version | replace "+" "_") "app.kubernetes.io/version" $chart.AppVersion "app.kubernetes.io/managed-by" .root.Release.Service }}
{{- $metadata := dict "name" (print (include "ottla.fullname" .root) "-" (.suffix | default .role)) "namespace" .root.Release.Namespace }}
{{- $_ := set $metadata "labels" (merge (include "ottla.selector" . | fromJson) $standard (.labels | default dict) (.root.Values.commonLabels | default dict)) }}
{{- with merge dict (.annotations | default dict) (.root.Values.commonAnnotations | default dict) }}{{ $_ := set $metadata "annotations" . }}{{ end }}
{{- toJson $metadata }}
{{- end }}

{{/* The full name of a role's Service. Its pods have names below it. */}}
{{- define "ottla.host" -}}
{{ include "ottla.fullname" .root }}-{{ .role }}.{{ .root.Release.Namespace }}.svc.{{ .root.Values.clusterDomain }}
{{- end }}

{{/* The first `count` pods of a role, each with `port`, separated by commas. */}}
{{- define "ottla.addresses" -}}
{{- range $index := until (min .count (include "ottla.replicas" .) | int) }}
{{- if $index }},{{ end }}{{ include "ottla.fullname" $.root }}-{{ $.role }}-{{ $index }}.{{ include "ottla.host" $ }}:{{ $.port }}
{{- end }}
{{- end }}

{{/* Takes the value of a setting. Helm itself would print 604800000 as 6.048e+08. */}}
{{- define "ottla.setting" -}}
{{ kindIs "string" . | ternary . (toJson .) }}
{{- end }}

{{- define "ottla.servicePorts" -}}
{connect: 8083, registry: 8081, console: 9021}
{{- end }}

{{/* Takes the chart's context. The Kafka users whose passwords are in the Secret. */}}
{{- define "ottla.users" -}}
admin connect registry console prometheus
{{- end }}

{{/* The values of a role's nodes that can't change one node at a time, as JSON. Refuses a change of them. */}}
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
{{- if hasPrefix "external." $key }}{{ $remedy = " It would cut off all external clients at once. If you accept that, first upgrade with external.type=None." }}{{ end }}
{{- fail (printf "%s can't change in a running release. Set it to %s again.%s" $key (toJson $old) $remedy) }}
{{- end }}
{{- end }}
{{- toJson $fixed }}
{{- end }}
