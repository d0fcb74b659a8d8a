{{- /* Each secret is generated only once. Later upgrades retrieve it with `lookup`. */}}
{{- $name := include "ottla.fullname" . }}
{{- $namespace := .Release.Namespace }}
{{- $secrets := .Values.secrets }}
{{- $roles := include "ottla.roles" . | splitList " " }}

{{- with and .Release.IsUpgrade (lookup "v1" "Secret" $namespace (print $name "-broker-tls")) }}
{{- if ne (dig "metadata" "annotations" "checksum/request" "" . | empty) (include "ottla.issuesCertificates" $ | empty) }}
{{- fail "A running release can't switch between the chart's certificates and your own, because its nodes would not trust each other. Restore secrets.create and secrets.issuerRef, or install another release." }}
{{- end }}
{{- end }}

{{- if $secrets.create }}
{{- /* Detect whether Helm can reach a cluster. If it can, `lookup` returns an object even for an empty list. */}}
{{- if not (lookup "v1" "ServiceAccount" $namespace "") }}
{{- fail "Without access to the cluster, as in Argo CD or `helm template`, every run would generate different passwords and keys. Set secrets.create=false, and provide the Secrets that the chart's README lists. For a dry run, use --dry-run=server." }}
{{- end }}
{{- if not (lookup "v1" "Secret" $namespace (print $name "-passwords")) }}
# This is a hook, and so not part of the release, which stops upgrades and rollbacks from restoring old passwords.
apiVersion: v1
kind: Secret
metadata: {{ include "ottla.metadata" (dict "root" . "suffix" "passwords" "annotations" (dict "helm.sh/hook" "pre-install,pre-upgrade")) }}
data:
  {{- range include "ottla.users" . | splitList " " }}
  {{ . }}: {{ randAlphaNum 32 | b64enc }}
  {{- end }}
{{- end }}
{{- end }}

{{- if $secrets.issuerRef }}
{{- range $role := $roles }}
{{- $this := dict "root" $ "role" $role }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {{ include "ottla.metadata" $this }}
spec:
  secretName: {{ $name }}-{{ $role }}-tls
  issuerRef: {{ toJson $secrets.issuerRef }}
  commonName: {{ $role }}
  {{- with $secrets.duration }}
  duration: {{ . }}
  {{- end }}
  usages: [digital signature, server auth, client auth]
  privateKey: {algorithm: ECDSA, rotationPolicy: Always}
  {{- range $field, $names := include "ottla.certificateNames" $this | fromJson }}
  {{- if $names }}
  {{ $field }}: {{ toJson $names }}
  {{- end }}
  {{- end }}
{{- end }}

{{- else if $secrets.create }}
{{- $authorities := include "ottla.authorities" . | fromJson }}
{{- $signer := first $secrets.authorities }}
{{- $authority := buildCustomCert (get $authorities (print $signer ".crt")) (get $authorities (print $signer ".key")) }}
{{- $trusted := "" }}
{{- range $secrets.authorities }}{{ $trusted = print $trusted (get $authorities (print . ".crt") | b64dec) }}{{ end }}
---
# This Secret isn't mounted in any pod. Like the volumes, it is kept when the release is uninstalled.
apiVersion: v1
kind: Secret
metadata: {{ include "ottla.metadata" (dict "root" . "suffix" "authority" "annotations" (dict "helm.sh/resource-policy" "keep")) }}
data: {{ toJson $authorities }}
{{- $issued := dict }}
{{- $days := div ($secrets.duration | default "19800h" | trimSuffix "h" | atoi) 24 | int }}
{{- range $role := $roles }}
{{- $names := include "ottla.certificateNames" (dict "root" $ "role" $role) | fromJson }}
{{- $request := list $names $authority.Cert $secrets.renewal $days | toJson | sha256sum }}
{{- $old := lookup "v1" "Secret" $namespace (print $name "-" $role "-tls") }}
{{- $data := pick ($old.data | default dict) "tls.crt" "tls.key" }}
{{- if ne $request (dig "metadata" "annotations" "checksum/request" "" $old) }}
{{- $new := genSignedCertWithKey $role $names.ipAddresses $names.dnsNames $days $authority (genPrivateKey "ecdsa") }}
{{- $data = dict "tls.crt" (b64enc $new.Cert) "tls.key" (b64enc $new.Key) }}
{{- end }}
{{- $_ := set $issued $role (dict "request" $request "data" $data) }}
{{- end }}
{{- range $role, $secret := $issued }}
---
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata: {{ include "ottla.metadata" (dict "root" $ "role" $role "suffix" (print $role "-tls") "annotations" (dict "checksum/request" $secret.request)) }}
data:
  ca.crt: {{ b64enc $trusted }}
  {{- toYaml $secret.data | nindent 2 }}
{{- end }}
{{- end }}
