{{- $name := include "chronik.name" . }}
{{- if (include "chronik.jobs" . | fromJson).enabled }}
{{- range $account := list "hooks" "repair" }}
{{- $metadata := dict "name" (print $name "-" $account) "labels" (include "chronik.labels" $ | fromYaml) }}
{{- if eq $account "hooks" }}
{{- /* These rights are hooks themselves, because the first job runs before Helm creates any other object. */}}
{{- $events := "pre-upgrade,pre-rollback,post-upgrade,post-rollback" }}
{{- $_ := set $metadata "annotations" (dict "helm.sh/hook" $events "helm.sh/hook-weight" "-1" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded") }}
{{- end }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {{ toJson $metadata }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{ toJson $metadata }}
rules:
  - { apiGroups: [apps], resources: [statefulsets], verbs: [get], resourceNames: [{{ $name }}] }
  {{- if eq $account "hooks" }}
  - { apiGroups: [""], resources: [pods], verbs: [get] }
  - { apiGroups: [""], resources: [persistentvolumeclaims], verbs: [get, patch], resourceNames: [data-{{ $name }}-{{ add1 $.Values.replicaCount }}] }
  {{- else }}
  - { apiGroups: [""], resources: [secrets], verbs: [get, patch], resourceNames: [{{ $name }}-cluster] }
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, delete]
    resourceNames:
      {{- range until (int $.Values.replicaCount) }}
      - {{ $name }}-{{ add1 . }}
      {{- end }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{ toJson $metadata }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $metadata.name }} }
subjects:
  - { kind: ServiceAccount, name: {{ $metadata.name }}, namespace: {{ quote $.Release.Namespace }} }
{{- end }}
{{- end }}
