{{- /* Refuses values that the schema cannot judge. It renders no object. */}}
{{- $name := include "chronik.name" . }}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}

{{- if not (and .Values.replicaCount .Values.protocol) }}
{{- fail "replicaCount or protocol is empty; to keep the values of an earlier chart, use --reset-then-reuse-values" }}
{{- end }}

{{- if and .Values.clusterSecret .Values.existingSecret }}
{{- fail "set either clusterSecret or existingSecret" }}
{{- end }}

{{- if not (include "chronik.jobs" . | fromJson).enabled }}
{{- if not (or .Values.existingSecret (include "chronik.secret" .)) }}
{{- fail "with jobs.enabled=false, nothing can create the secret of the nodes here; set existingSecret or clusterSecret" }}
{{- end }}
{{- if gt (dig "spec" "replicas" 0 $running | int) (int .Values.replicaCount) }}
{{- fail "a lower replicaCount needs jobs.enabled=true, because a job drains the node" }}
{{- end }}
{{- end }}

{{- /* `--set image.tag=…` replaces an image that is one text, and its repository with it. */}}
{{- if and $running (not (kindIs "string" .Values.image)) (not (.Values.image).repository) }}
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
