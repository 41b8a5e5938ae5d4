# Three nodes on this machine, http://localhost:8080 to 8082. docs/guide/containers.md tells how to use it.
name: kvorum

x-node: &node
  image: kvorum
  pull_policy: never # node1 builds the image for all nodes. Several builds would race for its tag.
  restart: unless-stopped
  stop_grace_period: 20s

x-cluster: &cluster
  KVORUM_INITIAL_CLUSTER: node1=http://node1:2380,node2=http://node2:2380,node3=http://node3:2380
  # A name here would be resolved only once, but a container's address changes when it rejoins the network.
  KVORUM_LISTEN_PEER_URLS: http://0.0.0.0:2380
  # Clear text: the network is the nodes' own, and the ports below are open to this machine alone.
  KVORUM_ALLOW_INSECURE: "true"

# Each node advertises one URL for other containers and one for this machine.
services:
  node1:
    <<: *node
    build:
      context: ../..
      dockerfile: deploy/docker/Dockerfile
      target: node
      args:
        SDK_IMAGE: ${SDK_IMAGE:-mcr.microsoft.com/dotnet/sdk:11.0}
        BASE_IMAGE: ${BASE_IMAGE:-mcr.microsoft.com/dotnet/runtime-deps:11.0}
    hostname: node1
    ports: ["127.0.0.1:8080:8080"]
    volumes: ["node1:/var/lib/kvorum"]
    environment:
      <<: *cluster
      KVORUM_NAME: node1
      KVORUM_INITIAL_ADVERTISE_PEER_URLS: http://node1:2380
      KVORUM_LISTEN_CLIENT_URLS: http://0.0.0.0:8080
      KVORUM_ADVERTISE_CLIENT_URLS: http://node1:8080,http://localhost:8080
      KVORUM_ENDPOINTS: http://127.0.0.1:8080
  node2:
    <<: *node
    hostname: node2
    ports: ["127.0.0.1:8081:8081"]
    volumes: ["node2:/var/lib/kvorum"]
    environment:
      <<: *cluster
      KVORUM_NAME: node2
      KVORUM_INITIAL_ADVERTISE_PEER_URLS: http://node2:2380
      KVORUM_LISTEN_CLIENT_URLS: http://0.0.0.0:8081
      KVORUM_ADVERTISE_CLIENT_URLS: http://node2:8081,http://localhost:8081
      KVORUM_ENDPOINTS: http://127.0.0.1:8081
  node3:
    <<: *node
    hostname: node3
    ports: ["127.0.0.1:8082:8082"]
    volumes: ["node3:/var/lib/kvorum"]
    environment:
      <<: *cluster
      KVORUM_NAME: node3
      KVORUM_INITIAL_ADVERTISE_PEER_URLS: http://node3:2380
      KVORUM_LISTEN_CLIENT_URLS: http://0.0.0.0:8082
      KVORUM_ADVERTISE_CLIENT_URLS: http://node3:8082,http://localhost:8082
      KVORUM_ENDPOINTS: http://127.0.0.1:8082

volumes:
  node1:
  node2:
  node3:
