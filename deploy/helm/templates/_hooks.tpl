{{/* The metadata for a hook's objects. Takes `root`, `when` ("pre" or "post"), `weight`, and optionally `suffix` and
`events`. In Argo CD, the post hook runs during the sync: a PostSync hook would wait for every pod to be ready, but it
is this hook that repairs them. */}}
{{- define "ottla.hookMetadata" -}}
{{- $waveOfOtherObjects := get (.root.Values.commonAnnotations | default dict) "argocd.argoproj.io/sync-wave" | atoi }}
{{- $annotations := dict
  "helm.sh/hook" (.events | default (print .when "-upgrade," .when "-rollback"))
  "helm.sh/hook-weight" (toString .weight)
  "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded"
  "helm.sh/hook-output-log-policy" "hook-failed"
  "argocd.argoproj.io/hook" (eq .when "pre" | ternary "PreSync" "Sync")
  "argocd.argoproj.io/sync-wave" (add $waveOfOtherObjects .weight | toString)
  "argocd.argoproj.io/hook-delete-policy" "BeforeHookCreation,HookSucceeded"
}}
{{- include "ottla.metadata" (dict "root" .root "role" "upgrade" "suffix" (.suffix | default (print .when "-upgrade")) "annotations" $annotations) }}
{{- end }}

{{/* The spec for the Job that runs a hook's script. Takes `root`, `when`, `args`, and optionally `image`. */}}
{{- define "ottla.hookJob" -}}
{{- $hook := print .when "-upgrade" }}
{{- $account := print (include "ottla.fullname" .root) "-" $hook }}
{{- $this := dict "root" .root "role" "admin" "component" "upgrade" "hook" $hook "account" $account "callsKubernetes" true "image" .image -}}
backoffLimit: 0
{{- if eq .when "pre" }}
activeDeadlineSeconds: {{ add .root.Values.upgrade.pendingSeconds 120 }} # in case its pod never starts
{{- end }}
template:
  metadata: {{ include "ottla.podMetadata" $this }}
  spec:
    {{- include "ottla.pod" $this | nindent 4 }}
    terminationGracePeriodSeconds: 0 # a replaced Job must stop deleting pods immediately
    restartPolicy: Never
    containers:
      - name: upgrade
        {{- include "ottla.clientContainer" $this | nindent 8 }}
        command: [env, PYTHONPATH=/opt/kafka/src, python3, -u]
        args: {{ toJson .args }}
{{- end }}

{{/* A `kubectl -l` selector for the release's pods whose component is in `components`. */}}
{{- define "ottla.labelQuery" -}}
{{- range $key, $value := include "ottla.selector" (dict "root" .root) | fromJson }}{{ $key }}={{ $value }},{{ end -}}
app.kubernetes.io/component in ({{ join "," .components }})
{{- end }}
