{{- /*
Refuses each number in `value` that Helm may have rounded. `path` names the value.

Helm reads numbers as 64-bit floats, so 2^53 + 1 arrives here as 2^53. An integer of `--set` is exact at first, but an
upgrade that reuses the values reads it as a float too.
*/}}
{{- define "chronik.checkNumbers" -}}
{{- $exactMax := 9007199254740991 }}
{{- if kindIs "map" .value }}
  {{- range $key, $item := .value }}
    {{- include "chronik.checkNumbers" (dict "path" (printf "%s.%s" $.path $key) "value" $item) }}
  {{- end }}
{{- else if kindIs "slice" .value }}
  {{- range $index, $item := .value }}
    {{- include "chronik.checkNumbers" (dict "path" (printf "%s[%d]" $.path $index) "value" $item) }}
  {{- end }}
{{- else if or (kindIs "float64" .value) (kindIs "int64" .value) }}
  {{- $magnitude := maxf .value (mulf .value -1) }}
  {{- if gt $magnitude (float64 $exactMax) }}
    {{- fail (printf "%s has too many digits for Helm, which rounds numbers beyond %d; put the number in quotes, or use --set-string" .path $exactMax) }}
  {{- end }}
{{- end }}
{{- end }}
