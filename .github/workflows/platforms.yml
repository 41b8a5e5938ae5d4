# Builds and tests on each supported system with nothing but the SDK, and runs the full check on Debian.
name: platforms

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: '17 2 * * 0' # Sundays, with the long steps.

permissions:
  contents: read

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, ubuntu-24.04-arm, windows-latest, macos-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 60
    env:
      DOTNET_CLI_TELEMETRY_OPTOUT: 1
      DOTNET_NOLOGO: 1
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-dotnet@v5
        with:
          dotnet-version: 11.0.x # The newest SDK. global.json names only the oldest that works.
      - run: dotnet restore # Not locked: the lock files name packages of one SDK version.
      - run: dotnet build --no-restore -p:RunAnalyzers=true
      - name: Run clusters of real processes
        run: dotnet test --project tests/Kvorum.Platform.Tests --no-build --filter-trait Campaign=sample
        env:
          KVORUM_TEST_TARGET: ${{ github.workspace }}/src/Kvorum.Cli/bin/Debug/net11.0/kvorum${{ runner.os == 'Windows' && '.exe' || '' }}
      - run: dotnet test --no-build
      - run: dotnet pack
      - run: dotnet tool install Kvorum.Tool --prerelease --source out/nuget/kvorum-packages --tool-path out/tool
      - run: ./out/tool/kvorum version

  check:
    runs-on: ubuntu-latest
    container:
      image: debian:12
      # Tests create network namespaces, containers and loop devices. New devices appear only in the host's /dev.
      # --init reaps orphaned processes, and podman's overlay storage needs /tmp on a volume.
      options: --privileged --init --volume /dev:/dev --volume /tmp
    timeout-minutes: ${{ github.event_name == 'schedule' && 360 || 100 }}
    steps:
      - name: Install what the minimal image lacks
        run: |
          apt-get update -q
          apt-get install -q -y --no-install-recommends \
            bzip2 ca-certificates curl git libicu72 netbase procps sudo tzdata xz-utils
          git config --system --add safe.directory '*' # The runner's user owns the checkout, and root clones it.
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # The compatibility tests build earlier releases.
      - uses: actions/setup-dotnet@v5
        with:
          dotnet-version: 11.0.100 # The restore is locked, so this must be the SDK that wrote the lock files.
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: .ci/run ${{ github.event_name == 'schedule' && '--long' || '' }}
