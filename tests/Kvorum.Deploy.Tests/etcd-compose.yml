# A Compose file as users write it for etcd's image. Only the image's name differs.
name: for-etcd
services:
  etcd:
    image: kvorum-etcd
    pull_policy: never
    environment:
      ETCD_DATA_DIR: /etcd-data
      ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd:2379
    volumes:
      - /run/etcd-data:/etcd-data
    healthcheck:
      test: [CMD, etcdctl, endpoint, health]
      retries: 10
  application:
    image: kvorum-etcd
    pull_policy: never
    network_mode: service:etcd
    command: /usr/local/bin/etcdctl --command-timeout 60s put colour red
    depends_on:
      etcd:
        condition: service_healthy
