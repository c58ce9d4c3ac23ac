{{- /* Only manifests that were rendered without the cluster and without a secret need this job and its rights. */}}
{{- if not (or .Values.existingSecret (include "chronik.secret" .)) }}
{{- $name := include "chronik.name" . }}
{{- $metadata := dict "name" (print $name "-secret") "labels" (include "chronik.labels" . | fromYaml) }}
{{- $pod := include "chronik.jobPod" (dict "root" . "script" "secret" "account" $metadata.name) }}
apiVersion: v1
kind: ServiceAccount
metadata: {{ toJson $metadata }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{ toJson $metadata }}
rules:
  - { apiGroups: [""], resources: [secrets], verbs: [get, patch], resourceNames: [{{ $name }}-cluster] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{ toJson $metadata }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $metadata.name }} }
subjects:
  - { kind: ServiceAccount, name: {{ $metadata.name }}, namespace: {{ quote .Release.Namespace }} }
---
# It is no hook, because the pods depend on it. A job cannot be changed, so its name follows its content.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ trunc 47 $name }}-secret-{{ sha256sum $pod | trunc 8 }}
  labels: {{ toJson $metadata.labels }}
  annotations: {{ toJson (include "chronik.jobs" . | fromJson).annotations }}
spec:
  template: {{- $pod | nindent 4 }}
{{- end }}
