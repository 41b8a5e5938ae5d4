#!/usr/bin/env bash
# Runs one step of eng/check.cs, which decides the order. Usage: RESULTS=FOLDER [KVORUM_LONG=1] eng/steps.sh STEP
# SEED chooses the samples, and TURNS names the checks whose turn it is.
# Steps leave their log, their results and what later steps use in that folder.
# Exits with 77 if the step lacks a tool.
set -euo pipefail
cd "$(dirname "$0")/.."

step=$1
exec < /dev/null &> "$RESULTS/$step.log"

# Stops what the step has left running, and records the CPU time of all its processes.
finish() {
  local children=() stat
  while read -ra children < "/proc/$$/task/$$/children" || ((${#children[@]} > 0)); do
    kill -KILL "${children[@]}" 2> /dev/null || true
    sleep 0.1
  done
  read -ra stat < "/proc/$$/stat"
  echo $((stat[15] + stat[16])) > "$RESULTS/$step.ticks"
  rm -f "/tmp/${SharedCompilationId:?}" # The compiler server's socket.
}

is_long() { [[ ${KVORUM_LONG:-} ]]; }

has_turn() { [[ " ${TURNS:-} " == *" $1 "* ]]; }

# size SAMPLE FULL
size() { if is_long; then echo "$2"; else echo "$1"; fi; }

# fail_with COMMAND...    The command explains the failure.
fail_with() {
  "$@" || true
  exit 1
}

# need WHAT COMMAND...
need() {
  "${@:2}" &> /dev/null || { echo "This step needs $1." && exit 77; }
}

need_node() {
  need "Node.js 26 or later" node -e 'process.exit(+(parseInt(process.versions.node) < 26))'
}

# Programs that run for seconds optimize only their hottest code.
tune_jit() { export DOTNET_TieredPGO=0 DOTNET_TC_CallCountThreshold=0x400; }

# The SDK's programs also have memory to spare.
tune_sdk() {
  tune_jit
  export DOTNET_gcConcurrent=0 DOTNET_GCDynamicAdaptationMode=0 DOTNET_GCgen0size=0x8000000
}

# run_tests PROJECT ARGUMENT...
run_tests() { "tests/$1/bin/${build:-Debug}/net11.0/$1" "${report[@]}" "${@:2}"; }

# run_campaigns PROJECT...    Exit code 8 says that all tests were skipped, which eng/check.cs judges.
run_campaigns() {
  local project code=0
  for project in "$@"; do run_tests "$project" "${campaigns[@]}" --ignore-exit-code 8 || code=$?; done
  return $code
}

run_vitest() { npx vitest run --reporter=default --reporter=junit "$@"; }

publish_for() { dotnet publish -c Release -v quiet --self-contained -p:PublishAot=false -r "$@"; }

step_tools() {
  mkdir "$RESULTS/tools"
  # shellcheck source=eng/tools.sh
  source eng/tools.sh "$RESULTS/tools" "$(size "" --long)"
  declare -px | grep -E '^declare -x (PATH|KVORUM_TEST_(ETCD35|GO|WINE|ARM64_LIBRARIES))=' > "$RESULTS/tools/new.env"
  mv "$RESULTS/tools/new.env" "$RESULTS/tools.env"
}

step_build() {
  tune_sdk
  dotnet restore --locked-mode -v quiet
  # The SDK compiles a project again if its last build skipped the analyzers.
  dotnet build --no-restore -v quiet -p:RunAnalyzers=true
}

step_format() {
  tune_sdk
  dotnet format whitespace --folder --verify-no-changes --exclude '**/obj/' web proto
}

# The README's tests, on the build with analyzers.
step_test() { dotnet test --no-build "${report[@]}"; }

step_release() {
  need "gcc or clang" bash -c 'type gcc || type clang'
  need "binutils, dpkg, zip, git, jq, helm and syft" type objdump dpkg-deb zip git jq helm syft
  tune_sdk
  tests/Kvorum.Package.Tests/clone.sh "$RESULTS/clone"
  cd "$RESULTS"
  local -x KVORUM_UNPUBLISHED=1
  if is_long; then clone/eng/release.sh release; else clone/eng/release.sh release win-x64; fi
  mkdir unpacked
  tar -xzf release/*-linux-"$(dpkg --print-architecture)".tar.gz --strip-components 1 -C unpacked
  mv unpacked native
}

step_released() {
  tune_sdk
  # In a shallow clone, the tests that need it skip.
  eng/released.sh "$(tail -n 1 eng/releases.txt | cut -d ' ' -f 2)" || (($? == 3))
}

# Lints the Go and Python clients of the comparison with a release. The build fills Go's cache for that test.
step_clients() {
  need "Go and etcd's client (eng/tools.sh)" test -d "${KVORUM_TEST_GO:-}"
  need pyflakes3 type pyflakes3
  local go=$PWD/eng/go.sh
  cd tests/Kvorum.System.Tests/Comparison
  pyflakes3 Python
  "$("$go" env GOROOT)/bin/gofmt" -d Go | diff /dev/null -
  "$go" build -C Go -o /dev/null
  "$go" vet -C Go
}

# Only the libraries under the simulator have seeded bugs. They replace those in a copy of the program.
step_mutants_build() {
  tune_sdk
  dotnet build --no-restore -v quiet tests/Kvorum.Simulator.Tests -c Release -p:Mutants=true
  cp -r "$(dirname "$debug")" "$RESULTS/mutated"
  for patches in tests/Mutants/*/; do
    cp "tests/Kvorum.Simulator.Tests/bin/mutants/Release/net11.0/$(basename "$patches").dll" "$RESULTS/mutated"
  done
}

step_mutants() {
  local sample=(--mutants "3,4,6")
  if is_long; then sample=(); fi
  dotnet "$KVORUM_MUTANTS" verify mutants --seed 1000 "${sample[@]}"
  build=mutants/Release run_tests Kvorum.Simulator.Tests --filter-trait Build=mutants Needs=mutants
}

step_recordings() {
  need_node
  cd web
  KVORUM_RECORDINGS=$RESULTS/tours npx vitest run --config vitest.browser.config.ts --mode recordings
}

# Each seeded bug must be found by the check that it is aimed at.
step_cluster_mutants() {
  finds() {
    { KVORUM_MUTANT=$1 dotnet "$KVORUM_MUTANTS" verify cluster --faults "$2" --out "$RESULTS/$1" || true; } |
      grep "^Anomaly.*: $3"
  }
  finds 58 partition 'history: stale read'
  finds 74 kill watch:
  finds 75 none lease:
}

step_web() {
  need_node
  cd web
  npm ci
  npm run check
  npm run lint
  run_vitest --outputFile="$RESULTS/web.xml"
  npx vite build --outDir "$RESULTS/dashboard" --emptyOutDir
  diff -rq ../src/Kvorum.Server.Hosting/Dashboard/Assets "$RESULTS/dashboard" ||
    fail_with echo "The committed dashboard differs from a fresh build: run 'npm run build' in web/ and commit."
}

step_browser() {
  need_node
  need chromium type chromium
  local samples=("late plain oncall tours" "data auth learn" "editing accounts truth" "controls manual secured") sample
  read -ra sample <<< "${samples[seed % 4]}"
  sample=("${sample[@]/#/browser/}")
  if is_long; then sample=(); fi
  cd web
  KVORUM_PROGRAM=$kvorum run_vitest --config vitest.browser.config.ts --outputFile="$RESULTS/browser.xml" "${sample[@]}"
}

step_simulation() {
  "$kvorum" verify simulation --seed "$seed" --seeds "$(size 30 1000)" --out "$RESULTS" ||
    fail_with cat "$RESULTS"/*.txt
  "$kvorum" verify determinism --seed "$seed" --seeds "$(size 4 20)" --other "$debug.dll"
  "$debug" verify determinism --seed "$seed" --seeds "$(size 2 20)" # Varies the JIT's settings.
}

step_windows_disk() {
  KVORUM_TEST_DISK=windows run_tests Kvorum.Storage.Tests --filter-class '*' # With its campaigns.
  "$kvorum" sim --windows-disk --seed "$seed" --seeds "$(size 10 1000)" --out "$RESULTS"
}

step_image() {
  need root test "$EUID" = 0
  need "podman, runc and nftables" type podman runc nft
  if is_long; then unset KVORUM_TEST_NATIVE; fi # The Dockerfile then compiles the program again.
  mkdir "$RESULTS/images"
  tests/Kvorum.Deploy.Tests/image.sh "$RESULTS/images"
}

step_system() {
  campaigns+=(--filter-not-class '*.ComparisonTests')
  has_turn procedures || campaigns+=('*.ProcedureTests+*' '*.WorkloadTests')
  has_turn limits || campaigns+=('*.'{FullMemory,IdleClient,PowerCut,Year}Tests)
  run_campaigns Kvorum.System.Tests
}

# A native program starts seconds before a release's, so calls would meet the two in different states.
step_comparison() {
  KVORUM_PROGRAM='' run_tests Kvorum.System.Tests --filter-class '*.ComparisonTests' --ignore-exit-code 8
}

step_packages() {
  tune_jit
  campaigns+=(--filter-not-class '*.RehearsalTests')
  has_turn guides || campaigns+=('*.'{Guide,Version}Tests)
  run_campaigns Kvorum.Package.Tests
}

step_rehearsal() {
  tune_jit
  run_tests Kvorum.Package.Tests --filter-class '*.RehearsalTests' --ignore-exit-code 8
}

# Those of every other project that has any.
step_campaigns() {
  local projects
  mapfile -t projects < <(grep -rl --include='*.cs' 'Trait("Campaign"' tests/*/ | cut -d / -f 2 | sort -u |
    grep -Ev 'Kvorum\.(System|Package|Platform)\.Tests')
  has_turn chart || campaigns+=(--filter-not-trait Turn=chart)
  campaigns+=(--filter-not-namespace Kvorum.Deploy.Tests.Machines)
  run_campaigns "${projects[@]}"
}

step_machines() {
  local scenes=(Docker Package)
  campaigns+=(--filter-class "Kvorum.Deploy.Tests.Machines.$(size "${scenes[seed % 2]}Tests" '*')")
  run_campaigns Kvorum.Deploy.Tests
}

step_rocksdb() {
  local classes=('*.'{Snapshot,FailedSync,FullDisk}Tests)
  if is_long; then classes+=('*.'{Kill,Member,Pause,Up,LabCommand}Tests); fi
  KVORUM_ENGINE=rocksdb KVORUM_ENGINE_BUFFER_BYTES=1MiB run_tests Kvorum.System.Tests --filter-class "${classes[@]}"
}

# Its ports are below those of the tests that run beside it.
step_cluster() {
  for engine in memory $(size "" rocksdb); do
    "$kvorum" verify cluster --minutes 1 --engine "$engine" --seed "$KVORUM_ETCD_SEED" --out "$RESULTS/$engine" \
      --port 9500 || fail_with tail -n 60 "$RESULTS/$engine"/nodes/*.log
  done
}

# Nodes with production's timeouts compete with two busy loops per core, and each sync takes 100 ms longer.
step_starved() {
  need strace type strace
  for _ in $(seq $((2 * $(nproc)))); do (while :; do :; done) & done
  disown -a # They end with the step, without a message.
  for engine in memory $(size "" rocksdb); do
    strace -f --seccomp-bpf -o /dev/null -e trace=fdatasync -e inject=fdatasync:delay_enter=100ms \
      "$kvorum" verify cluster --minutes "$(size 1 10)" --engine "$engine" --seed "$KVORUM_ETCD_SEED" --rate 20 \
      --out "$RESULTS/starved-$engine" --port 9500 2>&1 | tee "$RESULTS/verdict" ||
      fail_with tail -n 60 "$RESULTS/starved-$engine"/nodes/*.log "$RESULTS/verdict"
  done
  if is_long; then step_test; fi
}

step_wine() {
  need "wine, wine64 and unzip" type wine wineserver unzip
  if [[ -d $RESULTS/release ]]; then
    unzip -q "$RESULTS"/release/*-win-x64.zip -d "$RESULTS"
    mv "$RESULTS"/kvorum-*-win-x64 "$RESULTS/windows"
  else
    publish_for win-x64 src/Kvorum.Cli -o "$RESULTS/windows"
  fi
  if is_long; then publish_for win-x64 samples/ShopConfig -o "$RESULTS/shop"; fi
  KVORUM_TEST_EMULATOR=wine KVORUM_TEST_TARGET=$RESULTS/windows/kvorum.exe \
    KVORUM_TEST_SAMPLE=$RESULTS/shop/ShopConfig.exe \
    eng/wine.sh tests/Kvorum.Platform.Tests/bin/Debug/net11.0/Kvorum.Platform.Tests "${report[@]}" "${campaigns[@]}"
}

step_arm() {
  need qemu-user type qemu-aarch64
  need "Arm libraries (eng/tools.sh)" test -d "${KVORUM_TEST_ARM64_LIBRARIES:-}"
  publish_for linux-arm64 src/Kvorum.Cli -o "$RESULTS/arm"
  QEMU_LD_PREFIX=/usr/aarch64-linux-gnu QEMU_SET_ENV=LD_LIBRARY_PATH=$KVORUM_TEST_ARM64_LIBRARIES \
    KVORUM_TEST_EMULATOR=qemu-aarch64 KVORUM_TEST_TARGET=$RESULTS/arm/kvorum \
    run_tests Kvorum.Platform.Tests --filter-class '*.DataTests'
}

step_workflows() {
  need actionlint type actionlint
  actionlint .github/workflows/*.yml
}

seed=${SEED:-0}
export KVORUM_FUZZ_SEED=$seed KVORUM_ETCD_SEED=$((seed % 1000000000)) KVORUM_PROCEDURE_SEED=$((seed % 1000000000))

if is_long; then
  campaigns=(--filter-trait Campaign=sample Campaign=long)
  export KVORUM_KILLS=220 KVORUM_FUZZ_INPUTS=125000
else
  campaigns=(--filter-trait Campaign=sample)
  export KVORUM_ETCD_REQUESTS=3000
fi

# shellcheck disable=SC1091 # The step 'tools' writes it.
if [[ -f $RESULTS/tools.env ]]; then source "$RESULTS/tools.env"; fi
if [[ -d $RESULTS/native && $step != test ]]; then
  export KVORUM_PROGRAM=$RESULTS/native/kvorum KVORUM_TEST_NATIVE=$RESULTS/native
  export KVORUM_TEST_CLONE=$RESULTS/clone KVORUM_TEST_RELEASE=$RESULTS/release
fi
if [[ -f $RESULTS/images/kvorum ]]; then export KVORUM_TEST_IMAGES=$RESULTS/images; fi
export SharedCompilationId=${RESULTS##*/}-$step MSBUILDDISABLENODEREUSE=1 # No step stops another's servers.
export KVORUM_TEST_CPU=$RESULTS KVORUM_MUTANTS=$RESULTS/mutated/kvorum.dll
export DOTNET_EnableWriteXorExecute=0 # Short processes skip the cost of protecting compiled code.
report=(--report-xunit-trx --results-directory "$RESULTS" --progress off --no-ansi)
debug=$PWD/src/Kvorum.Cli/bin/Debug/net11.0/kvorum
kvorum=${KVORUM_PROGRAM:-$debug}

trap finish EXIT
"step_${step//-/_}"
