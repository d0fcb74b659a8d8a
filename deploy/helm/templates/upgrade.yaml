{{- /* Each hook has its own service account and scripts, because Argo CD runs hooks before anything else exists. */}}
{{- $name := include "ottla.fullname" . }}
{{- $upgrade := .Values.upgrade }}
{{- $counts := dict }}
{{- range list "controller" "broker" }}{{ $_ := set $counts . (include "ottla.replicas" (dict "root" $ "role" .) | int) }}{{ end }}
{{- $args := dict
  "pre" (list "/scripts/check_removal.py" (print "--controllers=" $counts.controller) (print "--brokers=" $counts.broker) $name)
  "post" (list "/scripts/restart_nodes.py"
    (print "--timeout=" (int $upgrade.timeoutSeconds))
    (print "--pending=" (int $upgrade.pendingSeconds))
    (print "--accept-outage=" (or $upgrade.acceptOutage .Values.development))
    (print "--standby=" .Values.restore.follow)
    (print "--domain=" .Release.Namespace ".svc." .Values.clusterDomain)
    (print "--selector=" (include "ottla.labelQuery" (dict "root" . "components" (include "ottla.roles" . | splitList " "))))
    $name)
}}
{{- range $when := list "pre" "post" }}
{{- $metadata := include "ottla.hookMetadata" (dict "root" $ "when" $when "weight" -3) }}
---
apiVersion: v1
kind: ConfigMap
metadata: {{ $metadata }}
data: {{- ($.Files.Glob "files/*.py").AsConfig | nindent 2 }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {{ $metadata }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{ $metadata }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], verbs: [get]}
  - {apiGroups: [""], resources: [pods, events], verbs: [get, list]}
  {{- if eq $when "post" }}
  - apiGroups: [""]
    resources: [pods]
    verbs: [patch, delete]
    resourceNames:
      {{- range $role, $count := $counts }}
      {{- range until $count }}
      - {{ $name }}-{{ $role }}-{{ . }}
      {{- end }}
      {{- end }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{ $metadata }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-{{ $when }}-upgrade}
subjects: [{kind: ServiceAccount, name: {{ $name }}-{{ $when }}-upgrade, namespace: {{ quote $.Release.Namespace }}}]
---
apiVersion: batch/v1
kind: Job
metadata: {{ include "ottla.hookMetadata" (dict "root" $ "when" $when "weight" 0) }}
spec: {{- include "ottla.hookJob" (dict "root" $ "when" $when "args" (get $args $when)) | nindent 2 }}
{{- end }}
