# The bootstrap address of clients: any node that is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "chronik.name" $ }}
  labels: {{- include "chronik.labels" . | nindent 4 }}
spec:
  selector: {{- include "chronik.labels" . | nindent 4 }}
  ports:
    - { name: kafka, port: 9092, targetPort: kafka }
    - { name: registry, port: 8081, targetPort: registry }
    {{- if include "chronik.proxyScheme" . }}
    - { name: http-proxy, port: 8082, targetPort: http-proxy }
    {{- end }}
    # Not named admin, because the ServiceMonitor would scrape each node twice.
    - { name: console, port: 9644, targetPort: admin }
---
# Gives each pod a name, also while it starts: the nodes need each other to become ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "chronik.name" $ }}-nodes
  labels: {{- include "chronik.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "chronik.labels" . | nindent 4 }}
  ports:
    - { name: kafka, port: 9092, targetPort: kafka }
    - { name: controller, port: 9093, targetPort: controller }
    - { name: admin, port: 9644, targetPort: admin }
