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

{{- define "chronik.voters" -}}
{{ min .Values.replicaCount 3 }}
{{- end }}

{{- define "chronik.serviceAccount" -}}
{{ .Values.serviceAccount.name | default (ternary .Release.Name "default" (or .Values.serviceAccount.create (ne .Values.rackLabel ""))) }}
{{- end }}

{{- /* The fields that all containers have. */}}
{{- define "chronik.container" -}}
{{- $image := .Values.image }}
{{- if kindIs "string" $image -}}
image: {{ $image | quote }}
imagePullPolicy: IfNotPresent
{{- else -}}
image: {{ printf "%s:%s" $image.repository (toString (ternary $image.tag (int64 $image.tag) (kindIs "string" $image.tag))) | quote }}
imagePullPolicy: {{ $image.pullPolicy }}
{{- end }}
securityContext: {{ toJson .Values.securityContext }}
{{- end }}

{{- /* The fields that all pods have. */}}
{{- define "chronik.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{ toJson .Values.podSecurityContext }}
{{- range $name := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- with get $.Values $name }}
{{ $name }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- end }}
