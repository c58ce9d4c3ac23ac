{{- define "chronik.labels" -}}
app.kubernetes.io/name: chronik
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- /* The DNS name of a pod is POD.DOMAIN. */}}
{{- define "chronik.domain" -}}
{{ .Release.Name }}-nodes.{{ .Release.Namespace }}.svc
{{- end }}

{{- /* The schema registry uses TLS if clients do. Empty if only the listener for clients has a key store. */}}
{{- define "chronik.registryScheme" -}}
{{- if not (hasSuffix "SSL" .Values.protocol) }}http
{{- else if regexMatch `(?m)^\s*(listener\.name\.registry\.)?ssl\.keystore\.` .Values.properties }}https
{{- end }}
{{- end }}
