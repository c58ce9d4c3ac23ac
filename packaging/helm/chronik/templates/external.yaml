{{- $external := .Values.external | default dict }}
{{- if $external.type }}
{{- if and $external.hosts (lt (len $external.hosts) (int .Values.replicaCount)) }}
{{- fail "external.hosts needs a host for each node" }}
{{- end }}
{{- if and (eq $external.type "LoadBalancer") (not $external.hosts) (not $external.domain) }}
{{- fail "the nodes must advertise the names of their load balancers; set external.domain or external.hosts" }}
{{- end }}
{{- $needsCertificates := regexMatch `(?m)^\s*(listener\.name\.external\.)?ssl\.client\.auth\s*[=:]\s*required\s*$` (.Values.properties | default "") }}
{{- $hasLogin := or (hasPrefix "SASL" .Values.protocol) (and (eq .Values.protocol "SSL") $needsCertificates) }}
{{- if and (eq $external.type "LoadBalancer") (not $hasLogin) (not $external.loadBalancerSourceRanges) }}
{{- fail "anyone on the internet could read and delete all records; set protocol=SASL_SSL, or list your networks in external.loadBalancerSourceRanges (0.0.0.0/0 admits all)" }}
{{- end }}
{{- range $index := until (int .Values.replicaCount) }}
{{- $pod := printf "%s-%d" (include "chronik.name" $) (add1 $index) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $pod }}-external
  labels: {{- include "chronik.labels" $ | nindent 4 }}
  {{- $name := ternary (dict "external-dns.alpha.kubernetes.io/hostname" (print $pod "." $external.domain)) dict (any $external.domain) }}
  annotations: {{ merge dict ($external.annotations | default dict) $name | toJson }}
spec:
  type: {{ $external.type }}
  # A node that is catching up can already lead partitions.
  publishNotReadyAddresses: true
  {{- with $external.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector:
    statefulset.kubernetes.io/pod-name: {{ $pod }}
  ports:
    - name: kafka
      port: {{ $external.port }}
      targetPort: external
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ add $external.firstNodePort $index }}
      {{- end }}
{{- end }}
{{- end }}
