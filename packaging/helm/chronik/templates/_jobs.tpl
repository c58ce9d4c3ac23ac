{{- /* The value `jobs`. Its defaults are here too, because `--reuse-values` takes those of the earlier chart. */}}
{{- define "chronik.jobs" -}}
{{- $jobs := dict "waitSeconds" 120 "annotations" dict "podAnnotations" dict "podLabels" dict }}
{{- $_ := set $jobs "resources" (dict "requests" (dict "cpu" "50m" "memory" "64Mi") "limits" (dict "cpu" "500m" "memory" "1Gi")) }}
{{- range $key, $value := .Values.jobs }}
{{- if not (kindIs "invalid" $value) }}{{ $_ := set $jobs $key $value }}{{ end }}
{{- end }}
{{- toJson $jobs }}
{{- end }}

{{- /* The pod that runs a file of scripts/. It lacks the labels of the nodes, which would put it into their Services. */}}
{{- define "chronik.jobPod" -}}
{{- $script := .script }}
{{- $account := .account }}
{{- $variables := .variables }}
{{- with .root }}
{{- $jobs := include "chronik.jobs" . | fromJson }}
{{- $name := include "chronik.name" . }}
{{- $files := and (not $account) .Values.filesSecret -}}
metadata:
  labels: {{ toJson $jobs.podLabels }}
  annotations: {{ toJson $jobs.podAnnotations }}
spec:
  {{- include "chronik.pod" . | nindent 2 }}
  serviceAccountName: {{ $account | default "default" }}
  restartPolicy: Never
  # The shell is the first process, and so ignores SIGTERM. The job of an earlier revision must not act during the next one.
  terminationGracePeriodSeconds: 1
  containers:
    - name: chronik
      {{- include "chronik.container" . | nindent 6 }}
      resources: {{ toJson $jobs.resources }}
      terminationMessagePolicy: FallbackToLogsOnError
      env:
        - { name: HOME, value: /work }
        - { name: NAME, value: {{ quote $name }} }
        - { name: NAMESPACE, value: {{ quote .Release.Namespace }} }
        - { name: DOMAIN, value: {{ include "chronik.domain" . }} }
        - { name: REPLICAS, value: "{{ .Values.replicaCount }}" }
        - { name: ADMIN_PROPERTIES, value: {{ .Values.adminProperties | default "" | quote }} }
        - { name: RELEASE, value: {{ quote .Release.Name }} }
        {{- range $key, $value := $variables }}
        - { name: {{ $key }}, value: {{ quote $value }} }
        {{- end }}
      command:
        - bash
        - -c
        - |
          {{- .Files.Get "scripts/common.sh" | nindent 10 }}
          {{- .Files.Get (printf "scripts/%s.sh" $script) | trim | nindent 10 }}
      volumeMounts:
        - { name: work, mountPath: /work }
        {{- if $account }}
        - { name: access, mountPath: /access }
        {{- end }}
        {{- if $files }}
        - { name: files, mountPath: /etc/chronik/files }
        {{- end }}
  volumes:
    - { name: work, emptyDir: {} }
    {{- if $account }}
    - {{- include "chronik.accessVolume" . | nindent 6 }}
    {{- end }}
    {{- with $files }}
    # Optional, because a parent chart or Argo CD can create this Secret after the hook.
    - { name: files, secret: { secretName: {{ . }}, optional: true } }
    {{- end }}
{{- end }}
{{- end }}
