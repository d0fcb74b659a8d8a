{{- /* Once a policy selects a pod, the pod accepts only the traffic listed. Kubernetes' own probes are always
allowed. */}}
{{- $policy := .Values.networkPolicy }}
{{- if $policy.enabled }}
{{- $release := include "ottla.selector" (dict "root" .) }}
{{- $servicePorts := include "ottla.servicePorts" . | fromYaml }}
{{- range $role := include "ottla.roles" . | splitList " " }}
{{- $this := dict "root" $ "role" $role }}
{{- $isNode := has $role (list "controller" "broker") }}
{{- $clientPort := eq $role "broker" | ternary 9092 (get $servicePorts $role) }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{ include "ottla.metadata" $this }}
spec:
  podSelector: {matchLabels: {{ include "ottla.selector" $this }}}
  policyTypes: [Ingress]
  {{- if or $isNode $clientPort }}
  ingress:
  {{- end }}
    {{- if $isNode }}
    - ports: [{port: 9091}, {port: 9093}]
      from:
        - podSelector:
            matchLabels: {{ $release }}
            matchExpressions: [{key: app.kubernetes.io/component, operator: In, values: [controller, broker, admin, backup, upgrade, test]}]
    {{- end }}
    {{- if $clientPort }}
    - ports: [{port: {{ $clientPort }}}{{ if $isNode }}, {port: 9094}{{ end }}{{ range (get $.Values $role).ports }}, {port: {{ . }}}{{ end }}]
      {{- with $policy.clients }}
      from: {{ append . (dict "podSelector" (dict "matchLabels" (fromJson $release))) | toJson }}
      {{- end }}
    {{- end }}
    {{- if and $policy.metrics (or $isNode $clientPort) }}
    - ports: [{port: {{ $isNode | ternary 9404 $clientPort }}}]
      from: {{ toJson $policy.metrics }}
    {{- end }}
{{- end }}
{{- end }}
