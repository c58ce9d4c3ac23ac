apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "chronik.labels" . | nindent 4 }}
spec:
  replicas: 3
  ordinals: { start: 1 }
  serviceName: {{ .Release.Name }}-nodes
  # A node becomes ready when a majority runs.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "chronik.labels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "chronik.labels" . | nindent 8 }}
      annotations:
        # A change of the configuration restarts the nodes.
        checksum/configuration: {{ include (print $.Template.BasePath "/configuration.yaml") . | sha256sum }}
        prometheus.io/scrape: "true"
        prometheus.io/port: "9644"
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "chronik.labels" . | nindent 14 }}
      containers:
        - name: chronik
          image: {{ .Values.image }}
          imagePullPolicy: IfNotPresent
          args: [start, --config, /etc/chronik/server.properties]
          # Variables take precedence over the file.
          env:
            - name: POD
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: KAFKA_NODE_ID
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" } }
            - name: KAFKA_LISTENERS
              value: {{ .Values.protocol }}://:9092,CONTROLLER://:9093
            - name: KAFKA_ADVERTISED_LISTENERS
              value: {{ .Values.protocol }}://$(POD).{{ include "chronik.domain" . }}:9092
            - name: KAFKA_LOG_DIRS
              value: /var/lib/chronik/data
            - name: KAFKA_CLUSTER_SECRET
              valueFrom: { secretKeyRef: { name: {{ .Release.Name }}-cluster, key: secret } }
          ports:
            - { name: kafka, containerPort: 9092 }
            - { name: controller, containerPort: 9093 }
            - { name: admin, containerPort: 9644 }
            - { name: registry, containerPort: 8081 }
          readinessProbe:
            httpGet: { path: /readyz, port: admin }
            periodSeconds: 5
          livenessProbe:
            httpGet: { path: /livez, port: admin }
            timeoutSeconds: 10
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/chronik }
            - { name: configuration, mountPath: /etc/chronik/server.properties, subPath: server.properties }
            {{- if .Values.filesSecret }}
            - { name: files, mountPath: /etc/chronik/files }
            {{- end }}
      volumes:
        - name: configuration
          secret: { secretName: {{ .Release.Name }}-configuration }
        {{- if .Values.filesSecret }}
        - name: files
          secret: { secretName: {{ .Values.filesSecret }} }
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
