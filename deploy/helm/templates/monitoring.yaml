{{- $name := include "raftkv.name" . -}}
{{- with .Values.metrics.serviceMonitor }}
{{- if .enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- merge (include "raftkv.labels" $ | fromYaml) .labels | toYaml | nindent 4 }}
spec:
  selector: # the headless Service, which includes pods that are not ready
    matchLabels:
      {{- include "raftkv.selector" $ | nindent 6 }}
      app.kubernetes.io/component: nodes
  endpoints:
    - port: http
      interval: {{ .interval }}
      {{- with $.Values.clientTLS.existingSecret }}
      scheme: https
      tlsConfig:
        serverName: {{ $name }}.{{ $.Release.Namespace }}.svc
        ca: {secret: {name: {{ quote . }}, key: ca.crt}}
      {{- end }}
      relabelings:
        - {action: replace, targetLabel: job, replacement: {{ include "raftkv.job" $ | quote }}}
        # A pod's address changes at each restart, and its name does not.
        - action: replace
          targetLabel: instance
          sourceLabels: [__meta_kubernetes_pod_name]
          replacement: "${1}.{{ include "raftkv.domain" $ }}:6481"
{{- end }}
{{- end }}

{{- with .Values.metrics.rules }}
{{- if .enabled }}
{{- /* files/alerts.yml is a copy of deploy/prometheus/alerts.yml. The rules of each release select only its own job. */}}
{{- $groups := ($.Files.Get "files/alerts.yml" | fromYaml).groups | required "files/alerts.yml has no rules" }}
{{- $selector := printf "${1}{job=%q}" (include "raftkv.job" $) }}
{{- $logs := printf "Run kubectl -n %s logs {{ $labels.pod }}" $.Release.Namespace }}
{{- range $groups }}
{{- range .rules }}
{{- $_ := set . "expr" (regexReplaceAll `\b(raftkv_\w+|up)\b` .expr $selector | replace `"}{` `",`) }}
{{- if .annotations.description }}
{{- $_ := set .annotations "description" (regexReplaceAllLiteral `On its machine: sudo (systemctl|journalctl)[^.]*` .annotations.description $logs) }}
{{- end }}
{{- end }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- merge (include "raftkv.labels" $ | fromYaml) .labels | toYaml | nindent 4 }}
spec:
  groups: {{- toYaml $groups | nindent 4 }}
{{- end }}
{{- end }}
