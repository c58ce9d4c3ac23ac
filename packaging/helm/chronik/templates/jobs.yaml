{{- $jobs := include "chronik.jobs" . | fromJson }}
{{- $running := include "chronik.running" . | fromJson }}

{{- /* A rollback repeats jobs that were rendered long ago, and Argo CD renders without the cluster. Both must assume any state. */}}
{{- $upgrade := dict "IS_ROLLBACK" false "REPLICAS_BEFORE" "" "MAY_BE_ROLLING" true "ENDS_PODS" (not .Values.repair) "WAIT_SECONDS" (int $jobs.waitSeconds) }}
{{- $_ := set $upgrade "START_OVER" (include "chronik.startOver" .) }}

{{- /* The wait is short, because a rollback that exceeds the timeout of Helm stays pending. */}}
{{- $rollback := deepCopy $upgrade }}
{{- $_ = set $rollback "IS_ROLLBACK" true }}
{{- $_ = set $rollback "WAIT_SECONDS" (min $jobs.waitSeconds 30) }}

{{- if $running.replicas }}
{{- $shrinks := lt (int .Values.replicaCount) (int $running.replicas) }}
{{- $_ = set $upgrade "REPLICAS_BEFORE" (int $running.replicas) }}
{{- $_ = set $upgrade "MAY_BE_ROLLING" $running.isRolling }}
{{- $_ = set $upgrade "ENDS_PODS" (and $upgrade.ENDS_PODS (or $running.isChanged $shrinks)) }}
{{- end }}

{{- range list
  (dict "name" "drain" "event" "pre-upgrade" "script" "drain" "variables" $upgrade)
  (dict "name" "remove" "event" "post-upgrade" "script" "remove" "variables" $upgrade)
  (dict "name" "rollback" "event" "pre-rollback" "script" "drain" "variables" $rollback)
  (dict "name" "cleanup" "event" "post-rollback" "script" "remove" "variables" $rollback)
}}
{{- $hook := dict "helm.sh/hook" .event "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" "helm.sh/hook-output-log-policy" "hook-failed" }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "chronik.name" $ }}-{{ .name }}
  labels: {{- include "chronik.labels" $ | nindent 4 }}
  annotations: {{ merge $hook $jobs.annotations | toJson }}
spec:
  backoffLimit: 0
  template: {{- include "chronik.jobPod" (set . "root" $) | nindent 4 }}
{{- end }}
