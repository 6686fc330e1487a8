{{- /*
Generated Secrets keep their content across upgrades, and outlive helm uninstall as the volumes do.
lookup finds nothing under helm template, so tools that only render need existingSecret.
*/ -}}
{{- if and .Values.auth.enabled (not .Values.auth.existingSecret) }}
{{- $name := include "raftkv.authSecret" . }}
{{- $data := lookup "v1" "Secret" .Release.Namespace $name | dig "data" dict }}
{{- if and $data (not (hasKey $data .Values.auth.key)) }}
{{- fail (printf "the generated Secret %s has no key %s: auth.key cannot change" $name .Values.auth.key) }}
{{- end }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "raftkv.labels" . | nindent 4 }}
  annotations: {helm.sh/resource-policy: keep}
data: {{- $data | default (dict .Values.auth.key (randAlphaNum 32 | b64enc)) | toYaml | nindent 2 }}
{{- end }}

{{- if and .Values.peerTLS.enabled (not .Values.peerTLS.existingSecret) }}
{{- $name := include "raftkv.peerSecret" . }}
{{- $data := lookup "v1" "Secret" .Release.Namespace $name | dig "data" dict }}
{{- if not $data }}
{{- /* Nodes check the CA and not the names, so all share one certificate, whatever their number. */}}
{{- $ca := genCA (printf "%s-peer-ca" (include "raftkv.name" .)) 3650 }}
{{- $cert := genSignedCert (include "raftkv.name" .) nil (list (printf "*.%s" (include "raftkv.domain" .))) 3650 $ca }}
{{- $data = dict "ca.crt" (b64enc $ca.Cert) "tls.crt" (b64enc $cert.Cert) "tls.key" (b64enc $cert.Key) }}
{{- end }}
---
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "raftkv.labels" . | nindent 4 }}
  annotations: {helm.sh/resource-policy: keep}
data: {{- toYaml $data | nindent 2 }}
{{- end }}
