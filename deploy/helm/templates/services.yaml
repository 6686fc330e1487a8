# The names of the pods. Nodes need each other before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "raftkv.name" . }}-nodes
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "raftkv.labels" . | nindent 4 }}
    app.kubernetes.io/component: nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "raftkv.selector" . | nindent 4 }}
  ports:
    - {name: redis, port: 6479}
    - {name: peer, port: 6480}
    - {name: http, port: 6481}
    {{- if .Values.sentinel.enabled }}
    - {name: sentinel, port: 26379}
    {{- end }}
---
# For clients. Any ready pod serves any command.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "raftkv.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "raftkv.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "raftkv.selector" . | nindent 4 }}
  ports:
    - {name: redis, port: 6479}
    - {name: http, port: 6481}
    {{- if .Values.sentinel.enabled }}
    - {name: sentinel, port: 26379}
    {{- end }}
