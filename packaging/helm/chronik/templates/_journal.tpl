{{- /* The value of journal.dir. It is below the mount point, whose lost+found belongs to root. */}}
{{- define "chronik.journalDir" -}}
/var/lib/chronik-journal/journal
{{- end }}

{{- /* The container that moves the journal before the node starts. A liveness probe would interrupt a long copy in the node's container. */}}
{{- define "chronik.journalMover" -}}
{{- $paths := list "/var/lib/chronik/data/journal" (include "chronik.journalDir" .) }}
{{- if .Values.journal.moveBack }}{{ $paths = reverse $paths }}{{ end -}}
name: journal
{{ include "chronik.container" . }}
resources: {{ toJson .Values.resources }}
terminationMessagePolicy: FallbackToLogsOnError
env:
  - { name: DATA, value: /var/lib/chronik/data }
  - { name: FROM, value: {{ first $paths }} }
  - { name: TO, value: {{ last $paths }} }
command: [bash, -c, {{ .Files.Get "scripts/journal.sh" | toJson }}]
volumeMounts:
  - { name: data, mountPath: /var/lib/chronik }
  - { name: journal, mountPath: {{ include "chronik.journalDir" . | dir }} }
{{- end }}

{{- /* Refuses values that contradict the journal volume, or that would separate a node from its journal. */}}
{{- define "chronik.checkJournal" -}}
{{- $journal := .Values.journal | default dict }}
{{- $name := include "chronik.name" . }}
{{- $running := include "chronik.running" . | fromJson }}
{{- $manual := "see \"Journal volume\" in docs/kubernetes.md" }}

{{- if $journal.enabled }}
  {{- $hasOwnDir := regexMatch `(?m)^\s*journal\.dir\s*[=:\s]` (.Values.properties | default "") }}
  {{- range .Values.extraEnv }}
    {{- if regexMatch "^[A-Z_]+_JOURNAL_DIR$" (toString .name) }}{{ $hasOwnDir = true }}{{ end }}
  {{- end }}
  {{- if $hasOwnDir }}
    {{- fail "journal.enabled sets journal.dir, and so does properties or extraEnv; use only one of them" }}
  {{- end }}
{{- else if $journal.moveBack }}
  {{- fail "journal.moveBack needs journal.enabled=true; when you remove the volume, set both to false" }}
{{- else }}
  {{- /* Only a ready pod proves that its move has ended. The pods count, because they can outlive their StatefulSet. */}}
  {{- range $pod := (lookup "v1" "Pod" .Release.Namespace "").items }}
    {{- $hasVolume := false }}
    {{- range $pod.spec.volumes }}
      {{- if and (eq .name "journal") (eq ((.persistentVolumeClaim).claimName | default "") (print "journal-" $pod.metadata.name)) }}
        {{- $hasVolume = eq ($pod.spec.subdomain | default "") (print $name "-nodes") }}
      {{- end }}
    {{- end }}

    {{- $hasMovedBack := false }}
    {{- range $running.readyPods }}
      {{- if eq .metadata.name $pod.metadata.name }}
        {{- $hasMovedBack = not (contains `"KAFKA_JOURNAL_DIR"` (toJson .spec.containers)) }}
      {{- end }}
    {{- end }}

    {{- if and $hasVolume (not $hasMovedBack) }}
      {{- fail (printf "the journal of %s can still be on its journal volume; keep journal.enabled=true, or first upgrade with journal.moveBack=true and wait until all pods are replaced and ready; %s" $pod.metadata.name $manual) }}
    {{- end }}
  {{- end }}
{{- end }}

{{- if $running.nodes }}
  {{- $hasClaim := false }}
  {{- range $running.nodes.spec.volumeClaimTemplates }}
    {{- if eq .metadata.name "journal" }}{{ $hasClaim = true }}{{ end }}
  {{- end }}
  {{- if ne $hasClaim ($journal.enabled | default false) }}
    {{- fail (printf "an upgrade cannot add or remove the journal volume of a StatefulSet; run `kubectl delete statefulset -n %s %s --cascade=orphan` first, and %s for the further steps" .Release.Namespace $name $manual) }}
  {{- end }}
{{- end }}
{{- end }}
