{{- /*
What runs now, compared with the values. Helm reads it with the rights of its user, so the jobs need none.
Without the cluster, there is no StatefulSet and no pod.

  nodes       the StatefulSet
  replicas    its number of pods
  readyPods   the pods that are ready
  isChanged   the values make Kubernetes replace pods
  isRolling   an earlier rollout can still end a ready pod
  hasServed   a node has been ready since its last start
*/}}
{{- define "chronik.running" -}}
{{- if not .running }}
  {{- $name := include "chronik.name" . }}
  {{- $nodes := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
  {{- $replicas := dig "spec" "replicas" 0 $nodes }}
  {{- $pods := list }}
  {{- range (lookup "v1" "Pod" .Release.Namespace "").items }}
    {{- if and (eq (.spec.subdomain | default "") (print $name "-nodes")) (not .metadata.deletionTimestamp) }}
      {{- $pods = append $pods . }}
      {{- /* Pods outlive their StatefulSet while volumes are enlarged. */}}
      {{- if not $nodes }}{{ $replicas = splitList "-" .metadata.name | last | max $replicas }}{{ end }}
    {{- end }}
  {{- end }}

  {{- $readyPods := list }}
  {{- $hasServed := false }}
  {{- $hasEarlierPod := ne (dig "status" "observedGeneration" 0 $nodes | int) (dig "metadata" "generation" 0 $nodes | int) }}
  {{- $isStuck := false }}
  {{- range $pod := $pods }}
    {{- $container := .status.containerStatuses | default (list dict) | first }}
    {{- $startedAt := dig "state" "running" "startedAt" "" $container }}
    {{- range .status.conditions }}
      {{- if and (eq .type "Ready") (eq .status "True") }}
        {{- $readyPods = append $readyPods $pod }}
        {{- $hasServed = true }}
      {{- else if and (eq .type "Ready") $startedAt (gt .lastTransitionTime $startedAt) }}
        {{- $hasServed = true }}
      {{- end }}
    {{- end }}

    {{- if ne (get .metadata.labels "controller-revision-hash") (dig "status" "updateRevision" "" $nodes) }}
      {{- $hasEarlierPod = true }}
    {{- else if dig "state" "waiting" "reason" "" $container | regexMatch "BackOff|Err|Invalid" }}
      {{- $isStuck = true }}
    {{- end }}
  {{- end }}

  {{- /* A StatefulSet that replaces pods gives them its template anyway. Otherwise, each pod counts. */}}
  {{- $replacesPods := eq (dig "spec" "updateStrategy" "type" "" $nodes) "RollingUpdate" }}
  {{- $wanted := (include (print .Template.BasePath "/nodes.yaml") . | fromYaml).spec.template }}
  {{- $isChanged := false }}
  {{- range ternary (list ($nodes.spec).template) $pods $replacesPods }}
    {{- $annotations := .metadata.annotations | default dict }}
    {{- $hasOtherValues := ne (get $annotations "checksum/pod") (get $wanted.metadata.annotations "checksum/pod") }}
    {{- /* Helm undoes `kubectl set image`, and a new StatefulSet lacks the mark of `kubectl rollout restart`. */}}
    {{- $hasOtherImage := and $replacesPods (ne (first .spec.containers).image (first $wanted.spec.containers).image) }}
    {{- $losesMark := and (not $nodes) (hasKey $annotations "kubectl.kubernetes.io/restartedAt") }}
    {{- if or $hasOtherValues $hasOtherImage $losesMark }}{{ $isChanged = true }}{{ end }}
  {{- end }}

  {{- $isRolling := and $replacesPods $hasEarlierPod (not $isStuck) }}
  {{- $_ := set . "running" (dict "nodes" $nodes "replicas" $replicas "readyPods" $readyPods "isChanged" $isChanged "isRolling" $isRolling "hasServed" $hasServed) }}
{{- end }}
{{- toJson .running }}
{{- end }}

{{- /* The remedy for first values that no upgrade can correct. */}}
{{- define "chronik.startOver" -}}
{{- $selector := include "chronik.labels" . | replace ": " "=" | replace "\n" "," -}}
If the cluster has never stored data, run `helm uninstall -n {{ .Release.Namespace }} {{ .Release.Name }}`, delete its volumes with `kubectl delete pvc -n {{ .Release.Namespace }} -l {{ $selector }}`, and install again.
{{- end }}
