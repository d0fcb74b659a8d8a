{{- $name := include "ottla.fullname" . }}
{{- $ports := include "ottla.servicePorts" . | fromYaml }}
{{- range $role, $port := $ports }}
{{- $group := get $.Values $role }}
{{- $this := dict "root" $ "role" $role "users" (list $role) }}
{{- if and $group.replicas (not $.Values.restore.follow) }}
---
apiVersion: v1
kind: Service
metadata: {{ include "ottla.metadata" $this }}
spec:
  {{- if eq $role "connect" }}
  clusterIP: None # workers address each other by host name
  {{- else }}
  sessionAffinity: ClientIP
  {{- end }}
  selector: {{ include "ottla.selector" $this }}
  ports:
    - {name: https, port: {{ $port }}}
    {{- range $name, $number := $group.ports }}
    - {name: {{ $name }}, port: {{ $number }}}
    {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{ include "ottla.metadata" $this }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow # these pods are stateless, so a broken one shouldn't block a drain
  selector: {matchLabels: {{ include "ottla.selector" $this }}}
---
apiVersion: apps/v1
kind: {{ eq $role "connect" | ternary "StatefulSet" "Deployment" }}
metadata: {{ include "ottla.metadata" $this }}
spec:
  {{- if eq $role "connect" }}
  serviceName: {{ $name }}-connect
  podManagementPolicy: Parallel
  {{- end }}
  replicas: {{ $group.replicas }}
  selector: {matchLabels: {{ include "ottla.selector" $this }}}
  template:
    metadata: {{ include "ottla.podMetadata" $this }}
    spec:
      {{- include "ottla.pod" $this | nindent 6 }}
      containers:
        - name: {{ $role }}
          {{- include "ottla.container" $this | nindent 10 }}
          command:
            - bash
            - -ec
            - sha256sum /etc/kafka/secrets/{{ $role }}.password > /tmp/password.sha256; exec "$0" "$@"
            - /etc/kafka/production/run-service
          args:
            - {{ $role }}
            {{- if eq $role "connect" }}
            - start
            {{- end }}
            - /etc/kafka/production/{{ $role }}.properties
            - --bootstrap-server={{ $name }}-bootstrap:9092
            {{- if eq $role "connect" }}
            - --override=rest.advertised.host.name=$(POD).{{ include "ottla.host" $this }}
            {{- if $.Values.development }}
            {{- range list "config" "offset" "status" }}
            - --override={{ . }}.storage.replication.factor=1
            {{- end }}
            {{- end }}
            {{- else if eq $role "console" }}
            - --override=host.names={{ $name }}-console,{{ include "ottla.host" $this }}
            {{- range list "connect" "registry" }}
            {{- if (get $.Values .).replicas }}
            - --{{ . }}=https://{{ $name }}-{{ . }}:{{ get $ports . }}
            {{- end }}
            {{- end }}
            {{- end }}
            {{- range $key, $value := $group.config }}
            - {{ print "--override=" $key "=" (include "ottla.setting" $value) | quote }}
            {{- end }}
          ports:
            - {name: {{ $role }}, containerPort: {{ $port }}}
            {{- range $name, $number := $group.ports }}
            - {name: {{ $name }}, containerPort: {{ $number }}}
            {{- end }}
          readinessProbe:
            {{- if eq $role "registry" }}
            httpGet: {scheme: HTTPS, path: /, port: registry} # can serve known schemas even without brokers
            {{- else }}
            exec: {command: [ottla, health]}
            {{- end }}
            timeoutSeconds: 6
          livenessProbe: # restart when the password changes, because it is only read at startup
            exec: {command: [sha256sum, --check, /tmp/password.sha256]}
            timeoutSeconds: 10
            periodSeconds: 5
        {{- include "ottla.extraContainers" $this | nindent 8 }}
{{- end }}
{{- end }}
