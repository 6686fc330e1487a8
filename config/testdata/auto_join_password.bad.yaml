node: {name: n1, data_dir: /var/lib/raftkv}
cluster:
  auto_join: true
  voters:
    - {name: n1, peer: "127.0.0.1:6480", client: "127.0.0.1:6479", http: "127.0.0.1:6481"}
redis: {password_file: /etc/raftkv/password}
