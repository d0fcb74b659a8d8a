{{- range $role := include "ottla.roles" . | splitList " " }}
{{- $account := (include "ottla.group" (dict "root" $ "role" $role) | fromJson).serviceAccount | default dict }}
{{- if not $account.name }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {{ include "ottla.metadata" (dict "root" $ "role" $role "annotations" $account.annotations) }}
{{- end }}
{{- end }}
{{- if include "ottla.hasRacks" . }}
{{- $this := dict "root" . "role" "broker" }}
{{- $metadata := omit (include "ottla.metadata" $this | fromJson) "namespace" }}
{{- $_ := set $metadata "name" (print .Release.Namespace ":" $metadata.name) }}
---
# Allows brokers to look up which zone their machine is in.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {{ toJson $metadata }}
rules: [{apiGroups: [""], resources: [nodes], verbs: [get]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {{ toJson $metadata }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ quote $metadata.name }}}
subjects: [{kind: ServiceAccount, name: {{ include "ottla.serviceAccount" $this }}, namespace: {{ quote .Release.Namespace }}}]
{{- end }}
