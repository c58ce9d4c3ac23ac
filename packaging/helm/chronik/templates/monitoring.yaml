{{- $labels := include "chronik.labels" . | fromYaml }}
{{- if (.Values.serviceMonitor).enabled }}
{{- $monitor := .Values.serviceMonitor }}
{{- $defaults := dict "port" "admin" "scheme" (include "chronik.adminScheme" .) }}
{{- with $monitor.caSecret }}
  {{- /* Prometheus connects to the address of a pod, which no certificate has. */}}
  {{- $service := printf "%s.%s.svc" (include "chronik.name" $) $.Release.Namespace }}
  {{- $_ := set $defaults "tlsConfig" (dict "ca" (dict "secret" (dict "name" . "key" "ca.crt")) "serverName" $service) }}
{{- end }}
{{- with $monitor.loginSecret }}
  {{- $_ := set $defaults "basicAuth" (dict "username" (dict "name" . "key" "username") "password" (dict "name" . "key" "password")) }}
{{- end }}
{{- $endpoint := merge dict ($monitor.endpoint | default dict) $defaults }}

{{- if and (eq (lower $endpoint.scheme) "https") (not $endpoint.tlsConfig) }}
{{- fail "the admin listener has the TLS of the clients; set serviceMonitor.caSecret to a Secret with the key ca.crt" }}
{{- end }}
{{- $isOpen := regexMatch `(?mi)^\s*admin\.metrics\.login\.enable\s*[=:]\s*false` (.Values.properties | default "") }}
{{- $hasLogin := or $endpoint.basicAuth $endpoint.authorization $endpoint.oauth2 ($endpoint.tlsConfig).cert ($endpoint.tlsConfig).certFile }}
{{- if and (hasPrefix "SASL" (toString .Values.protocol)) (not $hasLogin) (not $isOpen) }}
{{- fail "the series of topics and groups need a login; set serviceMonitor.loginSecret to a Secret with the keys username and password" }}
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "chronik.name" $ }}
  labels: {{ merge dict $labels (.Values.serviceMonitor.labels | default dict) | toJson }}
spec:
  selector:
    matchLabels: {{ toJson $labels }}
  # Only the Service of the nodes has this port, so all nodes are one job.
  endpoints:
    - {{ toJson $endpoint }}
{{- end }}
{{- if (.Values.prometheusRule).enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "chronik.name" $ }}
  labels: {{ merge dict $labels (.Values.prometheusRule.labels | default dict) | toJson }}
spec: {{- .Files.Get "alerts.yml" | nindent 2 }}
{{- end }}
