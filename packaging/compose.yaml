# Three nodes on one machine. docs/operating/containers.md has the details.
#
#     ./dev package
#     docker build -t kvorum:0.9.0 -f packaging/Containerfile .
#     export KVORUM_PASSWORD=$(openssl rand -hex 24)
#     docker compose -f packaging/compose.yaml up --wait
name: kvorum

x-node: &node
  image: ${KVORUM_IMAGE:-kvorum:0.9.0}
  # A node derives its memory budget from this limit. Without one, each plans for the whole machine.
  mem_limit: ${KVORUM_MEMORY_LIMIT:-1g}
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  stop_grace_period: 90s
  healthcheck:
    test: [CMD, kvorum, ready]
    interval: 2s
    start_period: 60s

x-environment: &environment
  KVORUM_PEERS: node1,node2,node3
  KVORUM_REDIS_CLUSTER_PORT: "12001"
  # For no password, set it to nothing, and KVORUM_PROTECTED_MODE to false.
  KVORUM_REQUIREPASS: ${KVORUM_PASSWORD?choose a password}
  KVORUM_PASSWORD: ${KVORUM_PASSWORD:-}
  KVORUM_PROTECTED_MODE: ${KVORUM_PROTECTED_MODE:-}

# Each node announces its published ports, for Sentinel and Redis Cluster clients on the host.
services:
  node1:
    <<: *node
    environment:
      <<: *environment
      KVORUM_HOST: node1
      KVORUM_ANNOUNCE: 127.0.0.1:7001
    ports: ["127.0.0.1:7001:7001", "127.0.0.1:9001:9001", "127.0.0.1:26379:26379",
            "127.0.0.1:12001:12001"]
    volumes: ["node1:/var/lib/kvorum"]
  node2:
    <<: *node
    environment:
      <<: *environment
      KVORUM_HOST: node2
      KVORUM_ANNOUNCE: 127.0.0.1:7002
    ports: ["127.0.0.1:7002:7001", "127.0.0.1:9002:9001", "127.0.0.1:26380:26379",
            "127.0.0.1:12002:12001"]
    volumes: ["node2:/var/lib/kvorum"]
  node3:
    <<: *node
    environment:
      <<: *environment
      KVORUM_HOST: node3
      KVORUM_ANNOUNCE: 127.0.0.1:7003
    ports: ["127.0.0.1:7003:7001", "127.0.0.1:9003:9001", "127.0.0.1:26381:26379",
            "127.0.0.1:12003:12001"]
    volumes: ["node3:/var/lib/kvorum"]

volumes:
  node1:
  node2:
  node3:
