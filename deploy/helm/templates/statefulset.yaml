{{- $name := include "raftkv.name" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "raftkv.labels" . | nindent 4 }}
  annotations: {raftkv/chart-path: {{ include "raftkv.path" . | quote }}} # see raftkv.app
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ int .Values.replicas }}
  podManagementPolicy: Parallel # bootstrap needs all pods
  updateStrategy: {type: OnDelete} # a rolling update ignores the disruption budget, and can stop a second voter
  selector:
    matchLabels: {{- include "raftkv.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- merge (include "raftkv.selector" . | fromYaml) .Values.podLabels | toYaml | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      terminationGracePeriodSeconds: 30 # above service.stop_timeout
      enableServiceLinks: false # their variables look like settings
      automountServiceAccountToken: false
      {{- include "raftkv.podSettings" . | nindent 6 }}
      {{- if ne .Values.spread.zones "none" }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ eq .Values.spread.zones "required" | ternary "DoNotSchedule" "ScheduleAnyway" }}
          labelSelector:
            matchLabels: {{- include "raftkv.selector" . | nindent 14 }}
      {{- end }}
      {{- if ne .Values.spread.hosts "none" }}
      {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (include "raftkv.selector" . | fromYaml)) }}
      affinity:
        podAntiAffinity:
          {{- if eq .Values.spread.hosts "required" }}
          requiredDuringSchedulingIgnoredDuringExecution: {{- list $term | toYaml | nindent 12 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution: {{- list (dict "weight" 100 "podAffinityTerm" $term) | toYaml | nindent 12 }}
          {{- end }}
      {{- end }}
      containers:
        - name: raftkv
          image: {{ include "raftkv.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [serve, --config, /etc/raftkv/raftkv.yaml]
          env:
            - {name: RAFTKV_NODE_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            {{- with .Values.backup.s3.existingSecret }}
            - {name: AWS_ACCESS_KEY_ID, valueFrom: {secretKeyRef: {name: {{ quote . }}, key: AWS_ACCESS_KEY_ID}}}
            - {name: AWS_SECRET_ACCESS_KEY, valueFrom: {secretKeyRef: {name: {{ quote . }}, key: AWS_SECRET_ACCESS_KEY}}}
            {{- end }}
            # The rest is for kubectl exec POD -- raftkv COMMAND.
            - {name: RAFTKV_ENDPOINTS, value: "$(RAFTKV_NODE_NAME).{{ include "raftkv.domain" . }}:6479"}
            {{- include "raftkv.clientEnv" . | trim | nindent 12 }}
          ports:
            - {name: redis, containerPort: 6479}
            - {name: peer, containerPort: 6480}
            - {name: http, containerPort: 6481}
            - {name: probes, containerPort: 6482}
            {{- if .Values.sentinel.enabled }}
            - {name: sentinel, containerPort: 26379}
            {{- end }}
          # Ready means a caught-up voter, so the disruption budget counts votes.
          readinessProbe: {httpGet: {path: "/readyz?voter", port: 6482}, periodSeconds: 2, timeoutSeconds: 2}
          # Not /readyz: a node may load, join or wait for the operator for a long time.
          livenessProbe: {httpGet: {path: /livez, port: 6482}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
          resources:
            requests: {cpu: {{ quote .Values.cpu }}, memory: {{ .Values.memory }}}
            limits: {memory: {{ .Values.memory }}}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          # No subPath: such a mount would see neither new voters nor renewed certificates.
          volumeMounts:
            - {name: data, mountPath: /var/lib/raftkv}
            - {name: tmp, mountPath: /tmp}
            - {name: config, mountPath: /etc/raftkv, readOnly: true}
            {{- if .Values.auth.enabled }}
            - {name: auth, mountPath: /run/raftkv/auth, readOnly: true}
            {{- end }}
            {{- if .Values.peerTLS.enabled }}
            - {name: peer-tls, mountPath: /run/raftkv/peer, readOnly: true}
            {{- end }}
            {{- if .Values.clientTLS.existingSecret }}
            - {name: client-tls, mountPath: /run/raftkv/client, readOnly: true}
            {{- end }}
            {{- if .Values.backup.existingClaim }}
            - {name: backups, mountPath: /backups}
            {{- end }}
      volumes:
        - {name: tmp, emptyDir: {}}
        - {name: config, configMap: {name: {{ $name }}}}
        {{- if .Values.auth.enabled }}
        - name: auth
          secret:
            secretName: {{ include "raftkv.authSecret" . | quote }}
            defaultMode: 288 # 0440
            items: [{key: {{ quote .Values.auth.key }}, path: password}]
        {{- end }}
        {{- if .Values.peerTLS.enabled }}
        - {name: peer-tls, secret: {secretName: {{ include "raftkv.peerSecret" . | quote }}, defaultMode: 288}}
        {{- end }}
        {{- with .Values.clientTLS.existingSecret }}
        - {name: client-tls, secret: {secretName: {{ quote . }}, defaultMode: 288}}
        {{- end }}
        {{- with .Values.backup.existingClaim }}
        - {name: backups, persistentVolumeClaim: {claimName: {{ quote . }}}}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources: {requests: {storage: {{ .Values.storage.size }}}}
