{{- /* The pod of a node. */}}
{{- define "chronik.nodePod" -}}
{{- $journal := .Values.journal | default dict }}
{{- $external := .Values.external | default dict -}}
metadata:
  labels: {{ merge (include "chronik.labels" . | fromYaml) (.Values.podLabels | default dict) | toJson }}
  {{- /* A change of the configuration or of the secret restarts the nodes. */}}
  {{- $own := dict "checksum/configuration" (include (print $.Template.BasePath "/configuration.yaml") . | sha256sum) }}
  {{- with .Values.clusterSecret }}{{ $_ := set $own "checksum/cluster-secret" (include "chronik.digests" .) }}{{ end }}
  annotations: {{ merge $own (.Values.podAnnotations | default dict) (dict "prometheus.io/scrape" "true" "prometheus.io/port" "9644") | toJson }}
spec:
  {{- include "chronik.pod" . | nindent 2 }}
  serviceAccountName: {{ include "chronik.serviceAccount" . }}
  {{- with .Values.affinity }}
  affinity: {{ toJson . }}
  {{- end }}
  topologySpreadConstraints:
    {{- range .Values.topologySpreadConstraints }}
    - {{ toJson . }}
    {{- else }}
    {{- range list "kubernetes.io/hostname" (.Values.rackLabel | default "topology.kubernetes.io/zone") | uniq }}
    - topologyKey: {{ . }}
      maxSkew: 1
      whenUnsatisfiable: ScheduleAnyway
      labelSelector:
        matchLabels: {{- include "chronik.labels" $ | nindent 10 }}
    {{- end }}
    {{- end }}
  {{- if or $journal.enabled .Values.rackLabel }}
  initContainers:
  {{- end }}
  {{- if $journal.enabled }}
    - {{- include "chronik.journalMover" . | nindent 6 }}
  {{- end }}
  {{- with .Values.rackLabel }}
    # Only this container has a token for Kubernetes.
    - name: rack
      {{- include "chronik.container" $ | nindent 6 }}
      resources: {{ toJson $.Values.resources }}
      env:
        - name: MACHINE
          valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
      command:
        - bash
        - -ec
        - |
          node=$(curl --fail --silent --show-error --cacert /access/ca.crt --header "Authorization: Bearer $(cat /access/token)" \
            "https://kubernetes.default.svc/api/v1/nodes/$MACHINE")
          label='"{{ . }}": ?"([^"]+)"'
          [[ $node =~ $label ]] || { echo "$MACHINE has no label {{ . }}; add it, or change rackLabel"; exit 1; }
          echo "${BASH_REMATCH[1]}" >/rack/name
      volumeMounts:
        - { name: access, mountPath: /access }
        - { name: rack, mountPath: /rack }
  {{- end }}
  containers:
    - name: chronik
      {{- include "chronik.container" . | nindent 6 }}
      # The script sets what differs between the pods. Variables take precedence over the file.
      command:
        - bash
        - -ec
        - |
          set -a
          KAFKA_LISTENERS={{ .Values.protocol }}://:9092
          KAFKA_ADVERTISED_LISTENERS={{ .Values.protocol }}://$POD_HOST:9092
          if ((KAFKA_NODE_ID <= {{ include "chronik.voters" . }})); then
            KAFKA_PROCESS_ROLES=broker,controller
            KAFKA_LISTENERS+=,CONTROLLER://:9093
          else
            KAFKA_PROCESS_ROLES=broker
            KAFKA_INTER_BROKER_LISTENER_NAME={{ .Values.protocol }}
          fi
          {{- if $external.type }}
          {{- if $external.hosts }}
          hosts=({{ range $external.hosts }} {{ squote . }}{{ end }} )
          host=${hosts[KAFKA_NODE_ID - 1]}
          {{- else }}
          host={{ if $external.domain }}$POD.{{ squote $external.domain }}{{ else }}$MACHINE_ADDRESS{{ end }}
          {{- end }}
          [[ $host != *:* ]] || host=[$host]
          KAFKA_LISTENERS+=,EXTERNAL://:9094
          KAFKA_ADVERTISED_LISTENERS+=,EXTERNAL://$host:{{ if eq $external.type "NodePort" }}$(({{ $external.firstNodePort }} + KAFKA_NODE_ID - 1)){{ else }}{{ $external.port }}{{ end }}
          {{- end }}
          {{- if .Values.rackLabel }}
          read -r KAFKA_BROKER_RACK </rack/name
          {{- end }}
          exec chronik start --config /etc/chronik/server.properties
      env:
        - name: POD
          valueFrom: { fieldRef: { fieldPath: metadata.name } }
        - name: POD_HOST
          value: $(POD).{{ include "chronik.domain" . }}
        - name: MACHINE_ADDRESS
          valueFrom: { fieldRef: { fieldPath: status.hostIP } }
        - name: KAFKA_NODE_ID
          valueFrom: { fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" } }
        - name: KAFKA_LOG_DIRS
          value: /var/lib/chronik/data
        {{- if and $journal.enabled (not $journal.moveBack) }}
        # The key is not in the file, because pods without the volume read that file too.
        - name: KAFKA_JOURNAL_DIR
          value: {{ include "chronik.journalDir" . }}
        {{- end }}
        # The key is not in the file, because pods of the previous release read that file too.
        - name: KAFKA_HTTP_ALLOWED_HOSTS
          value: {{ include "chronik.allowedHosts" . | quote }}
        - name: KAFKA_CLUSTER_SECRET
          valueFrom: { secretKeyRef: {{ include "chronik.secretReference" . }} }
        {{- range .Values.extraEnv }}
        - {{ toJson . }}
        {{- end }}
      {{- with .Values.extraEnvFrom }}
      envFrom: {{ toJson . }}
      {{- end }}
      ports:
        - { name: kafka, containerPort: 9092 }
        - { name: controller, containerPort: 9093 }
        - { name: admin, containerPort: 9644 }
        - { name: registry, containerPort: 8081 }
        {{- if include "chronik.proxyScheme" . }}
        - { name: http-proxy, containerPort: 8082 }
        {{- end }}
        {{- if $external.type }}
        - { name: external, containerPort: 9094 }
        {{- end }}
      # A rolling update stops the next node only when this one has caught up.
      readinessProbe:
        httpGet: { path: "/readyz?in_sync", port: admin }
        periodSeconds: 5
        timeoutSeconds: 5
      livenessProbe:
        httpGet: { path: /livez, port: admin }
        timeoutSeconds: 10
      resources: {{ toJson .Values.resources }}
      volumeMounts:
        - { name: data, mountPath: /var/lib/chronik }
        {{- if $journal.enabled }}
        - { name: journal, mountPath: {{ include "chronik.journalDir" . | dir }} }
        {{- end }}
        - { name: configuration, mountPath: /etc/chronik/server.properties, subPath: server.properties }
        {{- if include "chronik.setup" . }}
        - { name: configuration, mountPath: /etc/chronik/setup.yaml, subPath: setup.yaml }
        {{- end }}
        {{- if .Values.filesSecret }}
        - { name: files, mountPath: /etc/chronik/files }
        {{- end }}
        {{- if .Values.rackLabel }}
        - { name: rack, mountPath: /rack }
        {{- end }}
        {{- range .Values.extraVolumeMounts }}
        - {{ toJson . }}
        {{- end }}
  volumes:
    - name: configuration
      secret: { secretName: {{ include "chronik.name" $ }}-configuration }
    {{- if .Values.filesSecret }}
    - name: files
      secret: { secretName: {{ .Values.filesSecret }} }
    {{- end }}
    {{- if .Values.rackLabel }}
    - { name: rack, emptyDir: {} }
    - {{- include "chronik.accessVolume" . | nindent 6 }}
    {{- end }}
    {{- range .Values.extraVolumes }}
    - {{ toJson . }}
    {{- end }}
{{- end }}
