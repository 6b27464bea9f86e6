{{- $name := include "mys3d.name" . -}}
# For clients: any node that is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ quote $name }}
  labels: {{ include "mys3d.labels" . }}
spec:
  type: {{ .Values.service.type }}
  selector: {{ include "mys3d.labels" . }}
  ports:
    - {name: s3, port: {{ .Values.service.port }}, targetPort: s3}
---
# Gives each node a name of its own. The others have to find it before it is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  labels: {{ include "mys3d.labels" . }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ include "mys3d.labels" . }}
  ports:
    - {name: s3, port: 9000}
    - {name: admin, port: 9001}
    - {name: peers, port: 9002}
