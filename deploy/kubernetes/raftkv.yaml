# Three nodes in Kubernetes, each with a disk of its own: kubectl apply -f raftkv.yaml. Clients connect to raftkv:6479.
# Set image to where you have pushed that of deploy/package/build. Before others share the network, set a password together
# with tls.peer, from Secrets. The chart in deploy/helm does that for you. See docs/kubernetes.md.
apiVersion: v1
kind: ConfigMap
metadata: {name: raftkv}
data:
  raftkv.yaml: |
    node:
      name: raftkv-0               # RAFTKV_NODE_NAME below wins
      data_dir: /var/lib/raftkv/data
    cluster:
      auto_join: true              # a pod that lost its volume replaces its old self
      voters:
        - {name: raftkv-0, peer: "raftkv-0.raftkv-nodes:6480", client: "raftkv-0.raftkv-nodes:6479", http: "raftkv-0.raftkv-nodes:6481"}
        - {name: raftkv-1, peer: "raftkv-1.raftkv-nodes:6480", client: "raftkv-1.raftkv-nodes:6479", http: "raftkv-1.raftkv-nodes:6481"}
        - {name: raftkv-2, peer: "raftkv-2.raftkv-nodes:6480", client: "raftkv-2.raftkv-nodes:6479", http: "raftkv-2.raftkv-nodes:6481"}
    redis:
      listen: "0.0.0.0:6479"
      # The nodes report a Redis Cluster. To present plain Redis servers, which suits clients with one address, uncomment:
      # standalone: true
    peer: {listen: "0.0.0.0:6480"}
    http: {listen: "0.0.0.0:6481"}
---
# The names of the nodes. They need each other before any of them is ready.
apiVersion: v1
kind: Service
metadata: {name: raftkv-nodes}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: raftkv}
  ports:
    - {name: peer, port: 6480}
---
apiVersion: v1
kind: Service
metadata: {name: raftkv}
spec:
  selector: {app: raftkv}
  ports:
    - {name: redis, port: 6479}
    - {name: http, port: 6481}
---
# One node at a time: two of three are a majority.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: raftkv}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: raftkv}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: raftkv}
spec:
  serviceName: raftkv-nodes
  replicas: 3
  podManagementPolicy: Parallel    # together they form the cluster
  updateStrategy: {type: OnDelete, rollingUpdate: null} # use ./rollout: a rolling update goes on while another pod is down
  selector: {matchLabels: {app: raftkv}}
  template:
    metadata: {labels: {app: raftkv}}
    spec:
      terminationGracePeriodSeconds: 30
      enableServiceLinks: false    # their variables look like settings
      securityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532, fsGroupChangePolicy: OnRootMismatch, seccompProfile: {type: RuntimeDefault}}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: raftkv}}}
      containers:
        - name: raftkv
          image: raftkv:latest
          imagePullPolicy: IfNotPresent
          args: [serve, --config, /etc/raftkv/raftkv.yaml]
          env:
            - {name: RAFTKV_NODE_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            # Names that resolve from every namespace.
            - {name: RAFTKV_REDIS_ADVERTISE, value: "$(RAFTKV_NODE_NAME).raftkv-nodes.$(POD_NAMESPACE).svc:6479"}
            - {name: RAFTKV_HTTP_ADVERTISE, value: "$(RAFTKV_NODE_NAME).raftkv-nodes.$(POD_NAMESPACE).svc:6481"}
            - {name: RAFTKV_HTTP_HOSTS, value: "raftkv raftkv.$(POD_NAMESPACE) raftkv.$(POD_NAMESPACE).svc raftkv.$(POD_NAMESPACE).svc.cluster.local $(RAFTKV_NODE_NAME).raftkv-nodes"}
            - {name: RAFTKV_HTTP_PROBE_LISTEN, value: ":6482"} # without TLS, whatever tls.client says
          ports: [{containerPort: 6479}, {containerPort: 6480}, {containerPort: 6481}, {containerPort: 6482}]
          readinessProbe: {httpGet: {path: "/readyz?voter", port: 6482}, periodSeconds: 5}
          livenessProbe: {httpGet: {path: /livez, port: 6482}, periodSeconds: 10, failureThreshold: 6}
          resources: {requests: {cpu: 500m, memory: 2Gi}, limits: {memory: 2Gi}} # the node plans with its limit
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /var/lib/raftkv}
            - {name: config, mountPath: /etc/raftkv}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: config, configMap: {name: raftkv}}
        - {name: tmp, emptyDir: {}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}
