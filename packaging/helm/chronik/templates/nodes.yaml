{{- $pod := include "chronik.nodePod" . | fromYaml }}
{{- with $pod.Error }}{{ fail . }}{{ end }}
{{- $_ := set $pod.metadata.annotations "checksum/pod" (toJson $pod | sha256sum) }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "chronik.name" $ }}
  labels: {{- include "chronik.labels" . | nindent 4 }}
  annotations: { chronik/chart: {{ quote .Chart.Name }} }
spec:
  replicas: {{ .Values.replicaCount }}
  ordinals: { start: 1 }
  serviceName: {{ include "chronik.name" $ }}-nodes
  # A node becomes ready when a majority runs.
  podManagementPolicy: Parallel
  {{- if .Values.repair }}
  # Kubernetes ends no pod. The operator deletes those that are not ready.
  updateStrategy: { type: OnDelete, rollingUpdate: null }
  {{- else }}
  # Without a partition, a pod that the operator deletes would return with its earlier values.
  updateStrategy: { type: RollingUpdate, rollingUpdate: { partition: 0 } }
  {{- end }}
  selector:
    matchLabels: {{- include "chronik.labels" . | nindent 6 }}
  template: {{- toYaml $pod | nindent 4 }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with (.Values.persistence).storageClass }}
        storageClassName: {{ ternary "" . (eq . "-") | quote }}
        {{- end }}
        resources:
          requests:
            storage: {{ (.Values.persistence).size | required "persistence.size is empty" }}
    {{- if (.Values.journal).enabled }}
    - metadata:
        name: journal
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.journal.storageClass }}
        storageClassName: {{ ternary "" . (eq . "-") | quote }}
        {{- end }}
        resources:
          requests:
            {{- /* The default is here too, because `--reuse-values` takes those of the earlier chart. */}}
            storage: {{ .Values.journal.size | default "10Gi" }}
    {{- end }}
