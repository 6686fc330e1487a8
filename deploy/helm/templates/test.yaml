{{- /* helm test. The image has no shell, so each check is a container. len is a linearizable read: it needs a quorum. */ -}}
{{- $name := include "raftkv.name" . -}}
{{- $service := printf "%s.%s.svc:6479" $name .Release.Namespace -}}

{{- define "raftkv.testContainer" -}}
image: {{ include "raftkv.image" . }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
env: {{- include "raftkv.clientEnv" . | trim | default "[]" | nindent 2 }}
resources: {requests: {cpu: 10m, memory: 64Mi}, limits: {memory: 64Mi}}
securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
{{- if .Values.clientTLS.existingSecret }}
volumeMounts: [{name: client-tls, mountPath: /run/raftkv/client, readOnly: true}]
{{- end }}
{{- end -}}

apiVersion: v1
kind: Pod
metadata:
  name: {{ $name }}-test
  namespace: {{ .Release.Namespace | quote }}
  {{- /* Another name than in the selector: Services and the disruption budget must not count this pod. */}}
  labels: {{- merge (dict "app.kubernetes.io/name" "raftkv-test") (include "raftkv.labels" . | fromYaml) | toYaml | nindent 4 }}
  annotations: {helm.sh/hook: test, helm.sh/hook-delete-policy: before-hook-creation}
spec:
  restartPolicy: Never
  enableServiceLinks: false
  automountServiceAccountToken: false
  {{- include "raftkv.podSettings" . | nindent 2 }}
  initContainers:
    {{- range $i := until (int .Values.replicas) }}
    - name: node-{{ $i }}
      args: [len, --timeout, 4m, --endpoints, "{{ $name }}-{{ $i }}.{{ include "raftkv.domain" $ }}:6479"]
      {{- include "raftkv.testContainer" $ | nindent 6 }}
    {{- end }}
    - name: service
      args: [len, --timeout, 4m, --endpoints, {{ quote $service }}]
      {{- include "raftkv.testContainer" . | nindent 6 }}
  containers:
    - name: status
      args: [status, --endpoints, {{ quote $service }}]
      {{- include "raftkv.testContainer" . | nindent 6 }}
  {{- with .Values.clientTLS.existingSecret }}
  volumes:
    - {name: client-tls, secret: {secretName: {{ quote . }}, defaultMode: 288, items: [{key: ca.crt, path: ca.crt}]}}
  {{- end }}
