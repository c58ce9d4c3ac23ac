# A Secret, because the properties can contain passwords.
apiVersion: v1
kind: Secret
metadata:
  name: {{ .Release.Name }}-configuration
  labels: {{- include "chronik.labels" . | nindent 4 }}
stringData:
  server.properties: |
    {{- $domain := include "chronik.domain" . }}
    process.roles=broker,controller
    controller.listener.names=CONTROLLER
    listener.security.protocol.map=CONTROLLER:PLAINTEXT,{{ .Values.protocol }}:{{ .Values.protocol }}
    controller.quorum.voters=
    {{- range $i, $id := list 1 2 3 }}{{ if $i }},{{ end }}{{ $id }}@{{ $.Release.Name }}-{{ $id }}.{{ $domain }}:9093{{ end }}
    admin.listener=:9644
    {{- with include "chronik.registryScheme" . }}
    schema.registry.listener={{ . }}://:8081
    {{- end }}
    default.replication.factor=3
    min.insync.replicas=2
    {{- .Values.properties | trim | nindent 4 }}
