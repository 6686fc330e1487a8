# One node in a container. deploy/compose and deploy/kubernetes have three.
node:
  name: n1
  data_dir: /var/lib/raftkv/data
cluster:
  voters:
    - {name: n1, peer: "127.0.0.1:6480", client: "127.0.0.1:6479", http: "127.0.0.1:6481"}
# Only published ports can be reached from outside.
redis:
  listen: "0.0.0.0:6479"
  # The node reports a Redis Cluster. To present a plain Redis server, which suits clients with one address,
  # uncomment this line or set RAFTKV_REDIS_STANDALONE=true:
  # standalone: true
http: {listen: "0.0.0.0:6481"}
