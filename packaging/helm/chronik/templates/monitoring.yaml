{{- $labels := include "chronik.labels" . | fromYaml }}
{{- if (.Values.serviceMonitor).enabled }}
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
    - {{ merge dict (.Values.serviceMonitor.endpoint | default dict) (dict "port" "admin") | toJson }}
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
