{{/* Refuses combinations of values that the schema cannot explain. */}}
{{- define "raftkv.checkValues" -}}
{{- $backup := .Values.backup -}}
{{- if and .Values.auth.enabled (not .Values.peerTLS.enabled) -}}
  {{- fail "auth.enabled needs peerTLS.enabled: without it, any pod could join the cluster and receive all data" -}}
{{- end -}}
{{- if and (hasSuffix "Mi" .Values.memory) (lt (trimSuffix "Mi" .Values.memory | int) 128) -}}
  {{- fail "memory must be at least 128Mi" -}}
{{- end -}}
{{- if and $backup.every (eq (empty $backup.s3.url) (empty $backup.existingClaim)) -}}
  {{- fail "backup.every needs exactly one of backup.s3.url and backup.existingClaim" -}}
{{- end -}}
{{- if and (not $backup.every) (or $backup.s3.url $backup.existingClaim $backup.archiveLog) -}}
  {{- fail "no backups would be made: set backup.every, such as 1h" -}}
{{- end -}}
{{- if and $backup.s3.url (not $backup.s3.existingSecret) -}}
  {{- fail "backup.s3.url needs backup.s3.existingSecret, with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY" -}}
{{- end -}}
{{- if and .Values.metrics.rules.enabled (not .Values.metrics.serviceMonitor.enabled) -}}
  {{- fail "metrics.rules.enabled needs metrics.serviceMonitor.enabled: the rules select its job" -}}
{{- end -}}
{{- range list "node" "cluster" -}}
  {{- if hasKey $.Values.config . -}}
    {{- fail (printf "config.%s is set by the chart" .) -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/*
Refuses fewer replicas than there are voters. Helm cannot ask raftkv, so a pod counts as a voter if the last
configuration lists it or its volume exists. removedMembers overrules that, unless the pod is ready: only voters are.
*/}}
{{- define "raftkv.checkReplicas" -}}
{{- $name := include "raftkv.name" . -}}
{{- $namespace := .Release.Namespace -}}
{{- $replicas := int .Values.replicas -}}
{{- $last := lookup "v1" "ConfigMap" $namespace $name | dig "data" "raftkv.yaml" "" | fromYaml -}}
{{- $listed := dig "cluster" "voters" list $last | len -}}
{{- $voters := list -}}
{{- range $i := until 9 -}}
  {{- $pod := printf "%s-%d" $name $i -}}
  {{- $removed := has $pod $.Values.removedMembers -}}
  {{- if lt $i $replicas -}}
    {{- if $removed -}}
      {{- fail (printf "removedMembers lists %s, which replicas=%d includes: delete its claim data-%s, and take it off that list" $pod $replicas $pod) -}}
    {{- end -}}
  {{- else if $removed -}}
    {{- range lookup "v1" "Pod" $namespace $pod | dig "status" "conditions" list -}}
      {{- if and (eq .type "Ready") (eq .status "True") -}}
        {{- fail (printf "removedMembers lists %s, but it is ready, so it is still a voter: run raftkv member remove %s" $pod $pod) -}}
      {{- end -}}
    {{- end -}}
  {{- else if or (lt $i $listed) (lookup "v1" "PersistentVolumeClaim" $namespace (printf "data-%s" $pod)) -}}
    {{- $voters = append $voters $pod -}}
  {{- end -}}
{{- end -}}
{{- if $voters -}}
  {{- fail (printf "replicas=%d would stop the voters %s, and the cluster could lose its quorum. For each, run: kubectl -n %s exec %s-0 -- raftkv member remove NAME. Then add --set 'removedMembers={%s}'" $replicas (join ", " $voters) $namespace $name (join "," $voters)) -}}
{{- end -}}
{{- end -}}
