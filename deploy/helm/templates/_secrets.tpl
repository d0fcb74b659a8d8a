{{/* The names in a role's certificate, as JSON. Roles never share a name. */}}
{{- define "ottla.certificateNames" -}}
{{- $hosts := list }}
{{- $addresses := list }}
{{- if not (has .role (list "admin" "backup")) }}
{{- $service := eq .role "broker" | ternary "bootstrap" .role }}
{{- $short := print (include "ottla.fullname" .root) "-" $service }}
{{- $long := print $short "." .root.Release.Namespace }}
{{- $hosts = list $short $long (print $long ".svc") (include "ottla.host" (dict "root" .root "role" $service)) (print "*." (include "ottla.host" .)) }}
{{- end }}
{{- if eq .role "console" }}{{ $hosts = append $hosts "localhost" }}{{ end }}{{/* for `kubectl port-forward` */}}
{{- $external := .root.Values.external }}
{{- if and (eq .role "broker") $external.host }}
{{- if regexMatch "^[0-9.]+$" $external.host }}
{{- $addresses = list $external.host }}
{{- else }}
{{- $hosts = append $hosts $external.host }}
{{- if eq $external.type "LoadBalancer" }}{{ $hosts = append $hosts (print "*." $external.host) }}{{ end }}
{{- end }}
{{- end }}
{{- dict "dnsNames" $hosts "ipAddresses" $addresses | toJson }}
{{- end }}

{{/* Non-empty if the chart signs the certificates itself. Takes the chart's context. */}}
{{- define "ottla.issuesCertificates" -}}
{{ if and .Values.secrets.create (not .Values.secrets.issuerRef) }}true{{ end }}
{{- end }}

{{/* The data for the Secret that holds the chart's CAs, as JSON: NAME.crt and NAME.key for each CA, plus the name of
the `signer`. Fails if a change would stop running pods from trusting each other. Takes the chart's context. */}}
{{- define "ottla.authorities" -}}
{{- $secret := print (include "ottla.fullname" .) "-authority" }}
{{- $old := (lookup "v1" "Secret" .Release.Namespace $secret).data | default dict }}
{{- $names := .Values.secrets.authorities }}
{{- if and .Release.IsUpgrade (not $old) (lookup "v1" "Secret" .Release.Namespace (print (include "ottla.fullname" .) "-broker-tls")) }}
{{- fail (print "The Secret " $secret " was not found, and running nodes would not trust a new authority. Restore it.") }}
{{- end }}
{{- if and .Release.IsUpgrade $old }}
{{- $signer := b64dec $old.signer }}
{{- if not (hasKey $old (print (first $names) ".crt")) }}
{{- fail (printf "Running pods don't trust the authority %s yet. First upgrade with secrets.authorities: [%s, %s]" (first $names) $signer (first $names)) }}
{{- end }}
{{- if not (has $signer $names) }}
{{- fail (printf "Running pods have certificates signed by the authority %s. First upgrade with secrets.authorities: [%s, %s]" $signer (first $names) $signer) }}
{{- end }}
{{- if lt (len $names) (div (len $old) 2) }}{{/* a broker whose host names changed keeps its old certificate until it restarts */}}
{{- with (lookup "apps/v1" "StatefulSet" .Release.Namespace (print (include "ottla.fullname" .) "-broker")).status }}
{{- if ne (int .updatedReplicas) (int .replicas) }}{{ fail "Brokers may still use the old authority. Finish the last upgrade before you remove it." }}{{ end }}
{{- end }}
{{- end }}
{{- end }}
{{- $data := dict "signer" (first $names | b64enc) }}
{{- range $names }}
{{- if hasKey $old (print . ".crt") }}
{{- $data = merge $data (pick $old (print . ".crt") (print . ".key")) }}
{{- else }}
{{- $new := genCAWithKey (print "Ottla authority " .) 3650 (genPrivateKey "ecdsa") }}
{{- $data = merge $data (dict (print . ".crt") (b64enc $new.Cert) (print . ".key") (b64enc $new.Key)) }}
{{- end }}
{{- end }}
{{- toJson $data }}
{{- end }}
