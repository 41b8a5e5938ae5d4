# One node of a cluster, as a program without a shell around it.
#   docker build -t kvorum -f deploy/docker/Dockerfile .
# VERSION is the output of eng/version.sh. The build sees no git data, so without it the program reports "-dev".
ARG SDK_IMAGE=mcr.microsoft.com/dotnet/sdk:11.0
ARG BASE_IMAGE=mcr.microsoft.com/dotnet/runtime-deps:11.0

FROM ${SDK_IMAGE} AS build
ENV DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1
RUN command -v gcc > /dev/null \
    || { apt-get update && apt-get install -y --no-install-recommends gcc libc6-dev && rm -rf /var/lib/apt/lists/*; }
WORKDIR /source
COPY . .
ARG VERSION
RUN dotnet publish src/Kvorum.Cli -c Release -p:PublishAot=true ${VERSION:+"-p:Version=$VERSION"} -o /program

# To use a program that is already published, replace this stage: --build-context program=out
FROM scratch AS program
COPY --from=build /program/ /

FROM ${SDK_IMAGE} AS empty
RUN mkdir /data /links && ln -s kvorum /links/etcd
RUN mkdir /etcdctl-link && ln -s ../../bin/etcdctl /etcdctl-link/etcdctl

FROM ${BASE_IMAGE} AS labelled
ARG VERSION
LABEL org.opencontainers.image.title="Kvorum" \
      org.opencontainers.image.description="A distributed, linearizable key-value store with etcd's API" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.version="${VERSION}"

FROM labelled AS node
COPY --from=program /kvorum /librocksdb.so /usr/local/bin/
COPY --from=program /THIRD-PARTY-NOTICES.txt /usr/share/doc/kvorum/
# For charts and operators that start etcd. Its operator keeps the data in /var/lib/etcd, also without a volume.
COPY --from=empty /links/ /usr/local/bin/
COPY --from=empty --chown=1654:1654 /data /var/lib/etcd
COPY --from=empty --chown=1654:1654 /data /var/lib/kvorum
# 1654 is the user of the official .NET images. Manifests that were written for etcd's image may need 0:0.
ARG RUN_AS=1654:1654
USER ${RUN_AS}
VOLUME /var/lib/kvorum
ENV KVORUM_DATA_DIR=/var/lib/kvorum
# Marks that directory as a default, which ETCD_DATA_DIR overrides.
ENV KVORUM_IMAGE_DATA_DIR=/var/lib/kvorum
EXPOSE 2379 2380
# Three retries are Docker's default. Podman 4.3 has none, and calls a container unhealthy after one failure.
HEALTHCHECK --interval=10s --timeout=5s --start-period=30s --retries=3 CMD ["kvorum", "health"]
ENTRYPOINT ["kvorum"]
CMD ["serve"]

# The same with a packet filter, for experiments (partition/compose.yml).
FROM node AS lab
USER 0
RUN command -v nft > /dev/null \
    || { apt-get update && apt-get install -y --no-install-recommends nftables && rm -rf /var/lib/apt/lists/*; }
USER 1654:1654

# A stand-in for etcd's image: it has etcdctl, runs as root, and has no entrypoint, volume or health check.
FROM labelled AS etcd
USER 0:0
RUN test -x /usr/bin/etcdctl \
    || { apt-get update && apt-get install -y --no-install-recommends etcd-client && rm -rf /var/lib/apt/lists/*; }
COPY --from=program /kvorum /librocksdb.so /usr/local/bin/
COPY --from=program /THIRD-PARTY-NOTICES.txt /usr/share/doc/kvorum/
COPY --from=empty /links/ /etcdctl-link/ /usr/local/bin/
WORKDIR /var/lib/etcd
EXPOSE 2379 2380
CMD ["/usr/local/bin/etcd"]

# The default target.
FROM node
