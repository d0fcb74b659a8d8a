{{- $name := include "ottla.fullname" . }}
{{- $this := dict "root" . "role" "broker" }}
{{- $external := .Values.external }}
apiVersion: v1
kind: Service
metadata: {{ include "ottla.metadata" (dict "root" . "role" "broker" "suffix" "bootstrap") }}
spec:
  publishNotReadyAddresses: true # without a quorum, brokers aren't ready but still serve their partitions
  selector: {{ include "ottla.selector" $this }}
  ports: [{name: clients, port: 9092}]
{{- if ne $external.type "None" }}
{{- range $index := until (include "ottla.replicas" $this | int) }}
{{- $annotations := $external.annotations | default dict | deepCopy }}
{{- if eq $external.type "LoadBalancer" }}
{{- $_ := set $annotations "external-dns.alpha.kubernetes.io/hostname" (print "broker-" $index "." $external.host) }}
{{- end }}
---
apiVersion: v1
kind: Service
metadata: {{ include "ottla.metadata" (dict "root" $ "role" "broker" "suffix" (print "external-" $index) "annotations" $annotations) }}
spec:
  type: {{ $external.type }}
  {{- with $external.loadBalancerSourceRanges }}
  {{- if ne $external.type "LoadBalancer" }}{{ fail "external.loadBalancerSourceRanges needs external.type=LoadBalancer." }}{{ end }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  publishNotReadyAddresses: true # a broker may be leading some partitions while catching up on others
  selector: {statefulset.kubernetes.io/pod-name: {{ $name }}-broker-{{ $index }}}
  ports:
    - port: 9094
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ add $external.firstPort $index }}
      {{- end }}
{{- end }}
{{- end }}
