{{- $name := print (include "chronik.name" .) "-cluster" }}
{{- $owner := lookup "v1" "Secret" .Release.Namespace $name | dig "metadata" "annotations" "meta.helm.sh/release-name" "" }}
{{- /* After a change to existingSecret, the pods that are not yet replaced still need this one, and so does a rollback. */}}
{{- if or (not .Values.existingSecret) (eq $owner .Release.Name) }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "chronik.labels" . | nindent 4 }}
{{- with include "chronik.secret" . }}
stringData:
  secret: {{ quote . }}
{{- end }}
{{- end }}
