{{/* The metadata of an object of a hook. Takes `root`, `when` ("pre" or "post"), `weight`, and optionally `suffix`
and `events`. Argo CD would run a post hook only when all pods are ready, but that hook is what repairs them. */}}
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

{{/* The spec of a hook's Job, which runs a script. Takes `root`, `when`, `args`, and optionally `image`. */}}
{{- define "ottla.hookJob" -}}
{{- $hook := print .when "-upgrade" }}
{{- $account := print (include "ottla.fullname" .root) "-" $hook }}
{{- $this := dict "root" .root "role" "admin" "component" "upgrade" "hook" $hook "account" $account "callsKubernetes" true "image" .image -}}
backoffLimit: 0
{{- if eq .when "pre" }}
activeDeadlineSeconds: {{ add .root.Values.upgrade.pendingSeconds 120 }} # its own pod may never start
{{- end }}
template:
  metadata: {{ include "ottla.podMetadata" $this }}
  spec:
    {{- include "ottla.pod" $this | nindent 4 }}
    terminationGracePeriodSeconds: 0 # a Job that is replaced must delete no more pods
    restartPolicy: Never
    containers:
      - name: upgrade
        {{- include "ottla.clientContainer" $this | nindent 8 }}
        command: [env, PYTHONPATH=/opt/kafka/src, python3, -u]
        args: {{ toJson .args }}
{{- end }}

{{/* The labels of the release's pods whose component is among `components`, as `kubectl -l` takes them. */}}
{{- define "ottla.labelQuery" -}}
{{- range $key, $value := include "ottla.selector" (dict "root" .root) | fromJson }}{{ $key }}={{ $value }},{{ end -}}
app.kubernetes.io/component in ({{ join "," .components }})
{{- end }}
