{{/*
The application's name, which tells the clusters of one release apart: raftkv, the alias of a dependency, or for a
dependency of a dependency the path to it, such as api-raftkv. Names and selectors cannot change, so a cluster that an
earlier version of this chart installed stays raftkv.
*/}}
{{- define "raftkv.app" -}}
{{- if not .raftkvApp -}}
  {{- $_ := set . "raftkvApp" (include "raftkv.findApp" .) -}}{{/* one lookup, instead of one per use */}}
{{- end -}}
{{- .raftkvApp -}}
{{- end -}}

{{- define "raftkv.findApp" -}}
{{- $path := include "raftkv.path" . -}}
{{- $app := $path | lower | replace "_" "-" | replace "." "-" -}}
{{- if gt (len $app) 30 -}}
  {{- $app = printf "%s-%s" (trunc 23 $app) (sha256sum $app | trunc 6) -}}
{{- end -}}
{{- if ne $app "raftkv" -}}
  {{- $set := include "raftkv.plainName" . | lookup "apps/v1" "StatefulSet" .Release.Namespace -}}
  {{- $labels := dig "metadata" "labels" dict $set -}}
  {{- $owner := dig "metadata" "annotations" "raftkv/chart-path" $path $set -}}
  {{- $ours := and (eq (get $labels "app.kubernetes.io/instance") .Release.Name) (get $labels "helm.sh/chart" | regexMatch (printf "^%s-[0-9]+\\." .Chart.Name)) -}}
  {{- if and $ours (eq (get $labels "app.kubernetes.io/name") "raftkv") (eq $owner $path) -}}
    {{- $app = "raftkv" -}}
  {{- end -}}
{{- end -}}
{{- $app -}}
{{- end -}}

{{- define "raftkv.path" -}}
{{ (.Template | default dict).BasePath | default "" | trimSuffix "/templates" | splitList "/charts/" | rest | join "-" | default "raftkv" }}
{{- end -}}

{{- define "raftkv.plainName" -}}
{{- $name := contains "raftkv" .Release.Name | ternary .Release.Name (printf "%s-raftkv" .Release.Name) -}}
{{- .Values.fullnameOverride | default $name | replace "." "-" | trunc 47 | trimSuffix "-" -}}
{{- end -}}

{{/* The prefix of all names. 47 characters leave room for Kubernetes' suffixes. */}}
{{- define "raftkv.name" -}}
{{- $app := include "raftkv.app" . -}}
{{- if or .Values.fullnameOverride (eq $app "raftkv") -}}
{{ include "raftkv.plainName" . }}
{{- else -}}
{{ .Release.Name | replace "." "-" | trunc (sub 46 (len $app) | int) | trimSuffix "-" }}-{{ $app }}
{{- end -}}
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
app.kubernetes.io/name: {{ include "raftkv.app" . | quote }}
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

{{- define "raftkv.image" -}}
{{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
{{- end -}}

{{/* Where and as whom pods run: those of the nodes, and that of helm test. */}}
{{- define "raftkv.podSettings" -}}
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{/* The variables that the raftkv command needs to log in. */}}
{{- define "raftkv.clientEnv" -}}
{{- if .Values.auth.enabled }}
- {name: RAFTKV_PASSWORD, valueFrom: {secretKeyRef: {name: {{ include "raftkv.authSecret" . | quote }}, key: {{ quote .Values.auth.key }}}}}
{{- end }}
{{- if .Values.clientTLS.existingSecret }}
- {name: RAFTKV_CACERT, value: /run/raftkv/client/ca.crt}
{{- end }}
{{- end -}}
