{{- $labels := include "chronik.labels" . | fromYaml }}
{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ .Release.Name }}
  labels: {{ merge dict $labels .Values.serviceMonitor.labels | toJson }}
spec:
  selector:
    matchLabels: {{ toJson $labels }}
  # Only the Service of the nodes has this port, so all nodes are one job.
  endpoints:
    - {{ merge dict .Values.serviceMonitor.endpoint (dict "port" "admin") | toJson }}
{{- end }}
{{- if .Values.prometheusRule.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ .Release.Name }}
  labels: {{ merge dict $labels .Values.prometheusRule.labels | toJson }}
spec: {{- .Files.Get "alerts.yml" | nindent 2 }}
{{- end }}
