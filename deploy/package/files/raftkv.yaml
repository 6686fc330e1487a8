# A single local node. Start it with: sudo systemctl enable --now raftkv
#
# For a cluster, set node.name and list all nodes in cluster.voters, identically on each, before the first start.
# All keys: /usr/share/doc/raftkv/examples/raftkv.yaml
# Validate with: sudo -u raftkv raftkv config check /etc/raftkv/raftkv.yaml
node:
  name: n1
  data_dir: /var/lib/raftkv
cluster:
  voters:
    - {name: n1, peer: "127.0.0.1:6480", client: "127.0.0.1:6479", http: "127.0.0.1:6481"}
# Nodes report a Redis Cluster, and followers a replica. To present each node as a plain Redis server, which suits
# clients with one address, uncomment this line:
# redis: {standalone: true}
