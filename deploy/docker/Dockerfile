# One node of a cluster, as a program without a shell around it.
#   docker build -t kvorum -f deploy/docker/Dockerfile .
ARG SDK_IMAGE=mcr.microsoft.com/dotnet/sdk:10.0
ARG BASE_IMAGE=mcr.microsoft.com/dotnet/runtime-deps:10.0

FROM ${SDK_IMAGE} AS build
ENV DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1
WORKDIR /source
COPY . .
RUN case "$(uname -m)" in aarch64) runtime=linux-arm64 ;; *) runtime=linux-x64 ;; esac \
    && dotnet publish src/Kvorum.Cli -p:PublishProfile=SingleFile -p:RuntimeIdentifier="$runtime" -p:RunAnalyzers=false -o /program \
    && mkdir /data

FROM ${BASE_IMAGE} AS node
COPY --from=build /program/ /usr/local/bin/
# 1654 is the user that the official images of .NET bring along.
COPY --from=build --chown=1654:1654 /data /var/lib/kvorum
USER 1654:1654
VOLUME /var/lib/kvorum
ENV KVORUM_DATA_DIR=/var/lib/kvorum \
    DOTNET_EnableDiagnostics=0
EXPOSE 2379 2380
HEALTHCHECK --interval=10s --timeout=5s --start-period=30s CMD ["kvorum", "health"]
ENTRYPOINT ["kvorum"]
CMD ["serve"]

# The same with a packet filter, for experiments (partition/compose.yml).
FROM node AS lab
USER 0
RUN command -v nft > /dev/null \
    || { apt-get update && apt-get install -y --no-install-recommends nftables && rm -rf /var/lib/apt/lists/*; }
USER 1654:1654
