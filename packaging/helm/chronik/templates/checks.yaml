{{- /* Refuses values that the schema cannot judge. It renders no object. */}}
{{- $name := include "chronik.name" . }}
{{- $state := include "chronik.running" . | fromJson }}
{{- $running := $state.nodes }}

{{- if not (and .Values.replicaCount .Values.protocol) }}
{{- fail "replicaCount or protocol is empty; to keep the values of an earlier chart, use --reset-then-reuse-values" }}
{{- end }}

{{- include "chronik.checkNumbers" (dict "path" "setup" "value" (include "chronik.setup" . | default "{}" | fromJson)) }}
{{- include "chronik.checkNumbers" (dict "path" "extraEnv" "value" .Values.extraEnv) }}

{{- /* The schema cannot refuse this value, because --reuse-values brings the empty default of the last chart. */}}
{{- if .Values.storage }}
{{- fail "storage.size and storage.className were removed; set persistence.size and persistence.storageClass" }}
{{- end }}

{{- if and .Values.clusterSecret .Values.existingSecret }}
{{- fail "set either clusterSecret or existingSecret" }}
{{- end }}

{{- range .Values.clusterSecret | default "" | splitList "," }}
{{- if and (trim .) (lt (trim . | len) 32) }}
{{- fail "each secret in clusterSecret needs at least 32 characters; make one with `openssl rand -hex 32`" }}
{{- end }}
{{- end }}

{{- /* A new pod can join only if it has a secret in common with each running one. */}}
{{- $reference := include "chronik.secretReference" . | fromJson }}
{{- $secret := .Values.clusterSecret | default (include "chronik.storedSecret" (dict "namespace" .Release.Namespace "reference" $reference)) }}
{{- range $pod := $state.readyPods }}
  {{- if not $secret }}
    {{- fail (printf "there is no Secret %s with the key %s, and the running nodes would reject a new secret; set existingSecret or clusterSecret to the one that they use" $reference.name $reference.key) }}
  {{- end }}

  {{- $digests := dig "metadata" "annotations" "checksum/cluster-secret" "" $pod }}
  {{- range $pod.spec.containers }}
    {{- range .env }}
      {{- if and (not $digests) (eq .name "KAFKA_CLUSTER_SECRET") (.valueFrom).secretKeyRef }}
        {{- $stored := include "chronik.storedSecret" (dict "namespace" $.Release.Namespace "reference" .valueFrom.secretKeyRef) }}
        {{- /* If the chart's Secret has NEW,OLD, a pod without a checksum is older than NEW. */}}
        {{- if eq .valueFrom.secretKeyRef.name (print $name "-cluster") }}{{ $stored = splitList "," $stored | last }}{{ end }}
        {{- $digests = include "chronik.digests" $stored }}
      {{- end }}
    {{- end }}
  {{- end }}

  {{- if and $digests (not (regexMatch (replace " " "|" $digests) (include "chronik.digests" $secret))) }}
    {{- fail (printf "%s does not have the new secret and would lock the new pods out; set the secret to NEW,OLD first, and to NEW when all pods have been replaced" $pod.metadata.name) }}
  {{- end }}
{{- end }}

{{- include "chronik.checkJournal" . }}

{{- /* Claims keep their class and size, also when restart.yaml replaces the StatefulSet. In other upgrades, Kubernetes refuses the change. */}}
{{- $claims := (include (print .Template.BasePath "/nodes.yaml") . | fromYaml).spec.volumeClaimTemplates }}
{{- if and $running (not $state.hasServed) }}
  {{- range $index, $claim := $claims }}
    {{- $before := (index $running.spec.volumeClaimTemplates $index).spec }}
    {{- if ne (toJson $claim.spec.storageClassName) (toJson $before.storageClassName) }}
      {{- fail (printf "the storage class of the %s volumes cannot change from %s. %s" $claim.metadata.name ($before.storageClassName | default "the default") (include "chronik.startOver" $)) }}
    {{- end }}

    {{- /* Kubernetes stores other sizes in another spelling, such as 1024Gi as 1Ti. */}}
    {{- $size := toString $claim.spec.resources.requests.storage }}
    {{- if and (regexMatch "^[1-9][0-9]{0,2}[MGT]i$" $size) (ne $size $before.resources.requests.storage) }}
      {{- fail (printf "an upgrade cannot change the size of the %s volumes from %s; see \"Larger volumes\" in docs/kubernetes.md. %s" $claim.metadata.name $before.resources.requests.storage (include "chronik.startOver" $)) }}
    {{- end }}
  {{- end }}
{{- end }}

{{- /* Without a repository in the values, the nodes would leave the registry of their operator. */}}
{{- if and $running (not (.Values.image).repository) }}
{{- $before := regexReplaceAll "(:[^:/@]+)?(@.*)?$" (first $running.spec.template.spec.containers).image "" }}
{{- $default := .Chart.Annotations.imageRepository }}
{{- if not (has $before (list $default "chronik")) }}
{{- fail (printf "the nodes run an image of %s, but the values name no repository; set image.repository=%s to keep it, or image.repository=%s" $before $before $default) }}
{{- end }}
{{- end }}

{{- /* Under another name, Helm would delete the nodes and start empty ones. Each alias of a subchart has its own nodes. */}}
{{- if and .Release.IsUpgrade (not $running) }}
{{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items }}
{{- $isOfRelease := eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" .) $.Release.Name }}
{{- $isOfChart := eq (dig "metadata" "annotations" "chronik/chart" $.Chart.Name .) $.Chart.Name }}
{{- if and $isOfRelease $isOfChart (eq (first .spec.template.spec.containers).name "chronik") }}
{{- fail (printf "the name %s would replace the cluster %s with an empty one; set fullnameOverride=%s" $name .metadata.name .metadata.name) }}
{{- end }}
{{- end }}
{{- end }}
