{{- /*
Kubernetes replaces one pod and waits until it is ready, which it never is while the majority still has a mistake.
So if no node has come up, new values replace all pods at once. This hook has the name of the StatefulSet, which makes Helm
delete that with its pods, and the upgrade then creates it again. The volumes remain.
*/}}
{{- $running := include "chronik.running" . | fromJson }}
{{- $keepsVolumes := eq (dig "spec" "persistentVolumeClaimRetentionPolicy" "whenDeleted" "Retain" $running.nodes) "Retain" }}
{{- $keepsNodes := ge (int .Values.replicaCount) (int $running.replicas) }}
{{- if and $running.nodes $running.isChanged (not $running.hasServed) $keepsVolumes $keepsNodes }}
{{- $nodes := include (print .Template.BasePath "/nodes.yaml") . | fromYaml }}
{{- $_ := set $nodes.spec "replicas" 0 }}
{{- /* It is the last hook, so that no other can fail after it. */}}
{{- $_ = set $nodes.metadata "annotations" (dict "helm.sh/hook" "pre-upgrade" "helm.sh/hook-weight" "1000" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded") }}
{{ toYaml $nodes }}
{{- end }}
