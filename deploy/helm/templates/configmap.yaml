{{- include "raftkv.checkValues" . -}}
{{- include "raftkv.checkReplicas" . -}}
{{- $name := include "raftkv.name" . -}}

{{- define "raftkv.config" -}}
{{- $name := include "raftkv.name" . -}}
{{- $service := printf "%s.%s" $name .Release.Namespace -}}
node:
  data_dir: /var/lib/raftkv/data
cluster:
  auto_join: true
  voters:
    {{- range $i := until (int .Values.replicas) }}
    {{- $host := printf "%s-%d.%s" $name $i (include "raftkv.domain" $) }}
    - {name: {{ $name }}-{{ $i }}, peer: "{{ $host }}:6480", client: "{{ $host }}:6479", http: "{{ $host }}:6481"}
    {{- end }}
redis:
  listen: ":6479"
  standalone: true
  {{- if .Values.auth.enabled }}
  password_file: /run/raftkv/auth/password
  {{- end }}
sentinel:
  on_client_port: false
  master_name: {{ .Values.sentinel.masterName | quote }}
  {{- if .Values.sentinel.enabled }}
  listen: ":26379"
  {{- end }}
peer:
  listen: ":6480"
http:
  listen: ":6481"
  probe_listen: ":6482"
  hosts: {{ $name }} {{ $service }} {{ $service }}.svc {{ $service }}.svc.{{ .Values.clusterDomain }}
{{- if or .Values.peerTLS.enabled .Values.clientTLS.existingSecret }}
tls:
  {{- if .Values.peerTLS.enabled }}
  peer: {cert: /run/raftkv/peer/tls.crt, key: /run/raftkv/peer/tls.key, ca: /run/raftkv/peer/ca.crt}
  {{- end }}
  {{- if .Values.clientTLS.existingSecret }}
  client: {cert: /run/raftkv/client/tls.crt, key: /run/raftkv/client/tls.key}
  {{- end }}
{{- end }}
{{- with .Values.backup }}
{{- if .every }}
backup:
  every: {{ .every }}
  keep: {{ int .keep }}
  archive_log: {{ .archiveLog }}
  to: {{ .s3.url | default "/backups" | quote }}
  {{- with .s3.endpoint }}
  s3_endpoint: {{ quote . }}
  {{- end }}
  {{- with .s3.region }}
  s3_region: {{ quote . }}
  {{- end }}
{{- end }}
{{- end }}
{{- end -}}

apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "raftkv.labels" . | nindent 4 }}
data:
  raftkv.yaml: |
    {{- mergeOverwrite (include "raftkv.config" . | fromYaml) .Values.config | toYaml | nindent 4 }}
