{{- /*
The content of the chart's own Secret. Without the cluster, a random one would differ in each rendering; it is then empty,
and scripts/secret.sh fills it in once.
*/}}
{{- define "chronik.secret" -}}
{{- $stored := lookup "v1" "Secret" .Release.Namespace (print (include "chronik.name" .) "-cluster") | dig "data" "secret" "" | b64dec }}
{{- if or .Values.clusterSecret $stored }}
{{- .Values.clusterSecret | default $stored }}
{{- else if include "chronik.seesCluster" . }}
{{- /* All templates must get the same one. */}}
{{- $_ := set . "newSecret" (.newSecret | default (randAlphaNum 64)) }}
{{- .newSecret }}
{{- end }}
{{- end }}

{{- define "chronik.secretReference" -}}
{{- if .Values.existingSecret }}
{{- dict "name" .Values.existingSecret "key" (.Values.existingSecretKey | default "secret") | toJson }}
{{- else }}
{{- dict "name" (print (include "chronik.name" .) "-cluster") "key" "secret" | toJson }}
{{- end }}
{{- end }}

{{- /* A digest for each part of NEW,OLD, with which checks.yaml compares secrets. */}}
{{- define "chronik.digests" -}}
{{- range $index, $secret := splitList "," . | compact }}{{ if $index }} {{ end }}{{ trim $secret | sha256sum | trunc 16 }}{{ end }}
{{- end }}

{{- /* The content that a secretKeyRef names, or nothing. */}}
{{- define "chronik.storedSecret" -}}
{{ lookup "v1" "Secret" .namespace .reference.name | dig "data" .reference.key "" | b64dec }}
{{- end }}
