# A Secret, because the properties can contain passwords.
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "chronik.name" $ }}-configuration
  labels: {{- include "chronik.labels" . | nindent 4 }}
stringData:
  server.properties: |
    {{- $domain := include "chronik.domain" . }}
    controller.listener.names=CONTROLLER
    listener.security.protocol.map=CONTROLLER:PLAINTEXT,EXTERNAL:{{ .Values.protocol }},{{ .Values.protocol }}:{{ .Values.protocol }}
    controller.quorum.voters=
    {{- range $i, $id := untilStep 1 (include "chronik.voters" . | add1 | int) 1 }}{{ if $i }},{{ end }}{{ $id }}@{{ include "chronik.name" $ }}-{{ $id }}.{{ $domain }}:9093{{ end }}
    admin.listener=:9644
    {{- with include "chronik.registryScheme" . }}
    schema.registry.listener={{ . }}://:8081
    {{- end }}
    {{- with include "chronik.proxyScheme" . }}
    http.proxy.listener={{ . }}://:8082
    {{- end }}
    default.replication.factor={{ min .Values.replicaCount 3 }}
    min.insync.replicas={{ ternary 2 1 (ge (int .Values.replicaCount) 3) }}
    auto.partition.rebalance.enable=true
    auto.partition.rebalance.dead.broker.ms=-1
    {{- if .Values.rackLabel }}
    replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector
    {{- end }}
    {{- if include "chronik.setup" . }}
    setup.file=/etc/chronik/setup.yaml
    {{- end }}
    {{- .Values.properties | default "" | trim | nindent 4 }}
  {{- with include "chronik.setup" . }}
  setup.yaml: {{ quote . }}
  {{- end }}
