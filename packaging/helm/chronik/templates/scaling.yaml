{{- /* The first job drains the node that a lower replicaCount would end; if it fails, Helm changes nothing. The second one removes that node. */}}
{{- $before := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name | dig "spec" "replicas" 0 }}
{{- $shrinks := gt (int $before) (int .Values.replicaCount) }}
{{- range $phase := list "pre" "post" }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $.Release.Name }}-{{ ternary "drain" "remove" (eq $phase "pre") }}
  labels: {{- include "chronik.labels" $ | nindent 4 }}
  annotations:
    helm.sh/hook: {{ $phase }}-upgrade,{{ $phase }}-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  template:
    spec:
      {{- include "chronik.pod" $ | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: chronik
          {{- include "chronik.container" $ | nindent 10 }}
          resources: { requests: { cpu: 50m, memory: 64Mi }, limits: { memory: 1Gi } }
          env:
            - { name: HOME, value: /work }
            - { name: NODE, value: "{{ add1 $.Values.replicaCount }}" }
          command:
            - bash
            - -ec
            - |
              connect() {
                first={{ $.Release.Name }}-1.{{ include "chronik.domain" $ }}:9092
                {{- with $.Values.adminProperties }}
                chronik profile import /etc/chronik/files/{{ squote . }} --name admin -b "$first"
                export CHRONIK_PROFILE=admin
                {{- else }}
                export CHRONIK_BOOTSTRAP=$first
                {{- end }}
              }
              {{- if eq $phase "pre" }}
              exists() { getent hosts "{{ $.Release.Name }}-$1.{{ include "chronik.domain" $ }}" >/dev/null; }
              # A pod that is pending has no name, and Argo CD renders without the earlier number.
              {{ $shrinks }} || exists "$NODE" || exit 0
              if ((NODE <= 3)); then echo "nodes 1 to 3 are controllers, and cannot be removed"; exit 1; fi
              if (({{ $before }} > NODE)) || exists $((NODE + 1)); then echo "lower replicaCount by one node at a time"; exit 1; fi
              connect
              # A rollback repeats the jobs of its revision, whose node is gone.
              chronik cluster drain "$NODE" --dry-run >/dev/null 2>&1 || (($? != 8)) || exit 0
              chronik cluster drain "$NODE" --wait --yes
              {{- else }}
              connect
              # Usually there is no such node.
              timeout 120 chronik cluster remove "$NODE" --wait --yes || (($? == 8)) || {{ not $shrinks }}
              {{- end }}
          volumeMounts:
            - { name: work, mountPath: /work }
            {{- if $.Values.filesSecret }}
            - { name: files, mountPath: /etc/chronik/files }
            {{- end }}
      volumes:
        - { name: work, emptyDir: {} }
        {{- with $.Values.filesSecret }}
        - { name: files, secret: { secretName: {{ . }} } }
        {{- end }}
{{- end }}
