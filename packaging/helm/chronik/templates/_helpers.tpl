{{- /* The names of all objects begin with it. */}}
{{- define "chronik.name" -}}
{{ .Values.fullnameOverride | default .Release.Name }}
{{- end }}

{{- /* They also select the nodes, so they differ between two clusters of one release, and can never change. */}}
{{- define "chronik.labels" -}}
{{- $name := include "chronik.name" . -}}
app.kubernetes.io/name: {{ if eq $name .Release.Name }}chronik{{ else }}chronik-{{ $name }}{{ end }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- /* Empty if `lookup` finds nothing: in `helm template`, in Argo CD, and before the namespace exists. */}}
{{- define "chronik.seesCluster" -}}
{{ if lookup "v1" "ServiceAccount" .Release.Namespace "default" }}true{{ end }}
{{- end }}

{{- /* The setup file. It is empty without a section, because the program refuses such a file. */}}
{{- define "chronik.setup" -}}
{{- $sections := pick (.Values.setup | default dict) "topics" "users" "roles" "acls" "quotas" "groups" "schemas" }}
{{- if values $sections | compact }}{{ toJson $sections }}{{ end }}
{{- end }}

{{- /* The token and the certificate for requests to Kubernetes. */}}
{{- define "chronik.accessVolume" -}}
name: access
projected:
  sources:
    - serviceAccountToken: { path: token }
    - configMap: { name: kube-root-ca.crt }
{{- end }}

{{- /* The DNS name of a pod is POD.DOMAIN. */}}
{{- define "chronik.domain" -}}
{{ include "chronik.name" $ }}-nodes.{{ .Release.Namespace }}.svc
{{- end }}

{{- /* The names of both Services and of the pods. The variable overrides the file, so it repeats the names of `properties`. */}}
{{- define "chronik.allowedHosts" -}}
{{- $name := include "chronik.name" . }}
{{- $names := list }}
{{- range $service := list $name (print $name "-nodes") (print "*." $name "-nodes") }}
  {{- range $suffix := list "" ".svc" ".svc.cluster.local" }}
    {{- $names = append $names (printf "%s.%s%s" $service $.Release.Namespace $suffix) }}
  {{- end }}
{{- end }}
{{- $key := `(?m)^\s*http\.allowed\.hosts\s*[=:]` }}
{{- range regexFindAll (print $key ".*") (.Values.properties | default "") -1 }}
  {{- $names = append $names (regexReplaceAll $key . "" | trim) }}
{{- end }}
{{- compact $names | join "," }}
{{- end }}

{{- /* The admin listener inherits the TLS of the clients, unless `properties` gives it a scheme. Probes need no TLS. */}}
{{- define "chronik.adminScheme" -}}
{{- $stated := regexFind `(?m)^\s*admin\.listener\s*[=:]\s*https?://` (.Values.properties | default "") }}
{{- regexFind "https?" $stated | default (ternary "https" "http" (hasSuffix "SSL" (toString .Values.protocol))) }}
{{- end }}

{{- /* The schema registry uses TLS if clients do. Empty if only the listener for clients has a key store. */}}
{{- define "chronik.registryScheme" -}}
{{- if not (hasSuffix "SSL" (toString .Values.protocol)) }}http
{{- else if regexMatch `(?m)^\s*(listener\.name\.registry\.)?ssl\.keystore\.` (.Values.properties | default "") }}https
{{- end }}
{{- end }}

{{- /* Empty if the HTTP proxy is off. Passwords and records must not bypass the TLS of clients. */}}
{{- define "chronik.proxyScheme" -}}
{{- if (.Values.httpProxy).enabled }}{{ ternary "https" "http" (hasSuffix "SSL" (toString .Values.protocol)) }}{{ end }}
{{- end }}

{{- define "chronik.voters" -}}
{{ min .Values.replicaCount 3 }}
{{- end }}

{{- define "chronik.serviceAccount" -}}
{{ (.Values.serviceAccount).name | default (ternary (include "chronik.name" $) "default" (any (.Values.serviceAccount).create .Values.rackLabel)) }}
{{- end }}

{{- /* The fields that all containers have. */}}
{{- define "chronik.container" -}}
{{- $image := .Values.image | default dict -}}
{{- $tag := $image.tag | default .Chart.AppVersion -}}
image: "{{ $image.repository | default .Chart.Annotations.imageRepository }}:{{ ternary $tag (int64 $tag) (kindIs "string" $tag) }}"
imagePullPolicy: {{ $image.pullPolicy | default "IfNotPresent" }}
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
