# The same for all three; compose.yaml gives each its name.
node:
  name: n1
  data_dir: /var/lib/raftkv/data
cluster:
  auto_join: true # a node that lost its volume replaces its old self
  voters:
    - {name: n1, peer: "n1:6480", client: "n1:6479", http: "n1:6481"}
    - {name: n2, peer: "n2:6480", client: "n2:6479", http: "n2:6481"}
    - {name: n3, peer: "n3:6480", client: "n3:6479", http: "n3:6481"}
redis:
  listen: "0.0.0.0:6479"
  # The nodes report a Redis Cluster. To present plain Redis servers, which suits clients with one address, uncomment:
  # standalone: true
peer: {listen: "0.0.0.0:6480"}
http: {listen: "0.0.0.0:6481"}
