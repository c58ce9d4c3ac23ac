{{- $jobs := include "chronik.jobs" . | fromJson }}
{{- $name := include "chronik.name" . }}
{{- if $jobs.enabled }}
{{- range $script, $events := dict "drain" "pre-upgrade,pre-rollback" "remove" "post-upgrade,post-rollback" }}
{{- $hook := dict "helm.sh/hook" $events "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" "helm.sh/hook-output-log-policy" "hook-failed" }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-{{ $script }}
  labels: {{- include "chronik.labels" $ | nindent 4 }}
  annotations: {{ merge $hook $jobs.annotations | toJson }}
spec:
  backoffLimit: 0
  template: {{- include "chronik.jobPod" (dict "root" $ "script" $script "account" "hooks") | nindent 4 }}
{{- end }}

{{- /*
This job is no hook: `helm --wait` and Argo CD run hooks only after the pods are ready, and the pods can depend on this job.
A job cannot be changed or run again, so each revision has another name.
*/}}
{{- $pod := include "chronik.jobPod" (dict "root" . "script" "repair" "account" "repair") }}
{{- $revision := print .Release.Revision $pod (include (print .Template.BasePath "/nodes.yaml") .) | sha256sum | trunc 8 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ trunc 47 $name }}-repair-{{ $revision }}
  labels: {{- include "chronik.labels" . | nindent 4 }}
  annotations: {{ toJson $jobs.annotations }}
spec:
  backoffLimit: 3
  {{- if include "chronik.seesCluster" . }}
  {{- /* Helm forgets the objects of a failed upgrade. Argo CD does not, and would create a deleted job again. */}}
  activeDeadlineSeconds: 3600
  ttlSecondsAfterFinished: 86400
  {{- end }}
  template: {{- $pod | nindent 4 }}
{{- end }}
