{{/* The prefix of all names. 47 characters leave room for Kubernetes' suffixes. */}}
{{- define "raftkv.name" -}}
{{- $name := contains "raftkv" .Release.Name | ternary .Release.Name (printf "%s-raftkv" .Release.Name) -}}
{{- .Values.fullnameOverride | default $name | replace "." "-" | trunc 47 | trimSuffix "-" -}}
{{- end -}}

{{/* The domain of the pods. */}}
{{- define "raftkv.domain" -}}
{{ include "raftkv.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{/* The Prometheus job. The alert rules compare the nodes of one job. */}}
{{- define "raftkv.job" -}}
{{ .Release.Namespace }}/{{ include "raftkv.name" . }}
{{- end -}}

{{- define "raftkv.selector" -}}
app.kubernetes.io/name: raftkv
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "raftkv.labels" -}}
{{ include "raftkv.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end -}}

{{- define "raftkv.authSecret" -}}
{{ .Values.auth.existingSecret | default (printf "%s-auth" (include "raftkv.name" .)) }}
{{- end -}}

{{- define "raftkv.peerSecret" -}}
{{ .Values.peerTLS.existingSecret | default (printf "%s-peer-tls" (include "raftkv.name" .)) }}
{{- end -}}
