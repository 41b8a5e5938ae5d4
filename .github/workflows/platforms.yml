# Builds and tests on each supported system with nothing but the SDK. The full check is .ci/run, on Debian.
name: platforms

on:
  push:
    branches: [main]
  pull_request:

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
      - uses: actions/checkout@v4
      - uses: actions/setup-dotnet@v4
        with:
          global-json-file: global.json
      - run: dotnet restore # Not locked: the lock files name packages of one SDK version.
      - run: dotnet build --no-restore
      - name: Run clusters of real processes
        run: dotnet test --project tests/Kvorum.Platform.Tests --no-build --filter-trait Campaign=sample
        env:
          KVORUM_TEST_TARGET: ${{ github.workspace }}/src/Kvorum.Cli/bin/Debug/net10.0/kvorum${{ runner.os == 'Windows' && '.exe' || '' }}
      - run: dotnet test --no-build
      - run: dotnet pack
      - run: dotnet tool install Kvorum.Tool --prerelease --source out/nuget/kvorum-packages --tool-path out/tool
      - run: ./out/tool/kvorum version
