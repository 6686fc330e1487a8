# Three nodes on one machine, to develop against: docker compose up. Clients connect to 127.0.0.1:6479 or to any of the
# other two; the image is that of deploy/package/build, loaded by docker load.
#
# The nodes advertise their published ports, so Sentinel and cluster clients on the host can follow the leader. If those
# clients run in containers of this network instead, delete the ADVERTISE variables: the nodes then advertise n1, n2 and n3.
name: raftkv

x-endpoints: &endpoints n1:6479,n2:6479,n3:6479 # for docker compose exec n1 raftkv ...

x-node: &node
  image: raftkv:latest
  restart: on-failure
  stop_grace_period: 30s
  read_only: true
  tmpfs: ["/tmp:mode=1777"]
  cap_drop: [ALL]
  healthcheck:
    test: [CMD, raftkv, status, --endpoints, "127.0.0.1:6479"]
    interval: 10s
    start_period: 30s

services:
  n1:
    <<: *node
    hostname: n1
    command: [serve, --config, /etc/raftkv/cluster.yaml, --name, n1]
    environment: {RAFTKV_ENDPOINTS: *endpoints, RAFTKV_REDIS_ADVERTISE: "127.0.0.1:6479", RAFTKV_HTTP_ADVERTISE: "127.0.0.1:6481"}
    ports: ["127.0.0.1:6479:6479", "127.0.0.1:6481:6481"]
    volumes: ["n1:/var/lib/raftkv", "./cluster.yaml:/etc/raftkv/cluster.yaml:ro"]
  n2:
    <<: *node
    hostname: n2
    command: [serve, --config, /etc/raftkv/cluster.yaml, --name, n2]
    environment: {RAFTKV_ENDPOINTS: *endpoints, RAFTKV_REDIS_ADVERTISE: "127.0.0.1:6579", RAFTKV_HTTP_ADVERTISE: "127.0.0.1:6581"}
    ports: ["127.0.0.1:6579:6479", "127.0.0.1:6581:6481"]
    volumes: ["n2:/var/lib/raftkv", "./cluster.yaml:/etc/raftkv/cluster.yaml:ro"]
  n3:
    <<: *node
    hostname: n3
    command: [serve, --config, /etc/raftkv/cluster.yaml, --name, n3]
    environment: {RAFTKV_ENDPOINTS: *endpoints, RAFTKV_REDIS_ADVERTISE: "127.0.0.1:6679", RAFTKV_HTTP_ADVERTISE: "127.0.0.1:6681"}
    ports: ["127.0.0.1:6679:6479", "127.0.0.1:6681:6481"]
    volumes: ["n3:/var/lib/raftkv", "./cluster.yaml:/etc/raftkv/cluster.yaml:ro"]

volumes: {n1: {}, n2: {}, n3: {}}
