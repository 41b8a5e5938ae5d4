// Every check of a change: dotnet run eng/check.cs -- [--long] [--no-skips] [STEP...]
// Without --long each long campaign contributes a sample. Named steps run alone, on what is built.
// With --no-skips, a skipped step fails, as does a skipped test that no other step has passed.
// The steps after 'release' test its native program; without it, KVORUM_PROGRAM or else the Debug build.
#:property PublishAot=false
#:property GenerateDocumentationFile=true
#:property RestorePackagesWithLockFile=false

using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using System.Xml.Linq;

const string DebugBuild = "src/Kvorum.Cli/bin/Debug/net10.0/kvorum";
const string Kvorum = $"\"${{KVORUM_PROGRAM:-$PWD/{DebugBuild}}}\"";
const string Mutated = "dotnet src/Kvorum.Cli/bin/mutants/Release/net10.0/kvorum.dll";
const string Build = "dotnet build --no-restore -v quiet";
const string Publish = "dotnet publish -c Release -v quiet --self-contained -p:PublishAot=false";
const string Test = "dotnet test --no-build --logger trx --results-directory \"$RESULTS\"";
const string Vitest = "npx vitest run --reporter=default --reporter=junit";
const string HasNode =
    "node -e 'const [a, b] = process.versions.node.split(`.`); process.exit(+(a * 100 + +b < 2019))'";
const string HasToolchain = "(type gcc || type clang) && type git objdump dpkg-deb zip";
const string HasContainers = "((EUID == 0)) && type podman runc nft";

// The only reason for which --no-skips lets a test go unrun: no installation can bring back a clone's history.
const string ExpectedSkip = "This clone lacks commit";

var isLong = args.Contains("--long");
var maySkip = !args.Contains("--no-skips");
var campaigns = isLong ? "Campaign=sample|Campaign=long" : "Campaign=sample";
string[] onRocksDb = isLong
    ? ["Kill", "Snapshot", "LostDisk", "Member", "FailedSync", "Pause", "Up", "LabCommand"]
    : ["Snapshot", "LostDisk", "FailedSync"];
Step[] steps =
[
    new("build", $"dotnet restore --locked-mode -v quiet && {Build}"),
    new("format", "dotnet format whitespace --folder --verify-no-changes --exclude '**/obj/' web"),
    new("test", Test), // The README's command.
    new(
        "release",
        $"""
        chmod 711 "$RESULTS" && # Some tests run the program as another user.
        cd "$RESULTS" && "$OLDPWD"/tests/Kvorum.Package.Tests/clone.sh clone &&
        clone/eng/release.sh release {(isLong ? "" : "win-x64")} && mkdir native &&
        tar -xzf release/*-linux-"$(dpkg --print-architecture)".tar.gz --strip-components 1 -C native
        """,
        (HasToolchain, "gcc or clang, binutils, dpkg, zip and git"), Before: "image"),
    new(
        "web",
        $"""
        cd web && npm ci && npm run check && npm run lint && {Vitest} --outputFile="$RESULTS/web.xml" &&
        npx vite build --outDir "$RESULTS/dashboard" --emptyOutDir &&
        (diff -rq ../src/Kvorum.Server/Dashboard/Assets "$RESULTS/dashboard" ||
         ! echo "The committed dashboard differs from a fresh build: run 'npm run build' in web/ and commit.")
        """,
        (HasNode, "Node.js 20.19 or later")),
    new(
        "image", // Only --long compiles the program again, in the Dockerfile.
        (isLong ? "unset KVORUM_TEST_NATIVE; " : "")
        + "mkdir \"$RESULTS/images\" && tests/Kvorum.Deploy.Tests/image.sh \"$RESULTS/images\"",
        (HasContainers, "root, podman, runc and nftables"), Before: "campaigns"),
    new(
        "cluster",
        $"""
        for engine in memory {(isLong ? "rocksdb" : "")}; do
          {Kvorum} verify cluster --minutes 1 --engine $engine --seed $((SEED % 1000000000)) \
            --out "$RESULTS/$engine" || (tail -n 60 "$RESULTS/$engine"/nodes/*.log; false) || exit 1
        done
        """),
    new(
        "mutants",
        $"""
        {Build} src/Kvorum.Cli -c Release -p:Mutants=true &&
        {Mutated} verify mutants --seed 1000 {(isLong ? "" : "--mutants 2-6")} &&
        {Build} tests/Kvorum.Simulator.Tests -c Release -p:Mutants=true &&
        {Test} tests/Kvorum.Simulator.Tests -c Release -p:Mutants=true --filter Build=mutants
        """,
        Before: "cluster-mutants"),
    new(
        "simulation",
        $"""
        ({Kvorum} verify simulation --seed $SEED --seeds {(isLong ? 1000 : 200)} --out "$RESULTS" ||
         (cat "$RESULTS"/*.txt; false)) &&
        {Kvorum} verify determinism --seed $SEED --seeds {(isLong ? 20 : 4)} --other {DebugBuild}.dll &&
        {DebugBuild} verify determinism --seed $SEED --seeds {(isLong ? 20 : 2)} # Varies the JIT's settings.
        """,
        Before: "cluster-mutants"),
    new(
        "campaigns", // One project at a time: they measure how soon a cluster recovers.
        $"""
        [[ -f $RESULTS/images/kvorum ]] && export KVORUM_TEST_IMAGES="$RESULTS/images"
        {Test} -maxcpucount:1 --filter '{campaigns}'
        """),
    new(
        "windows-disk",
        $"""
        KVORUM_TEST_DISK=windows {Test} tests/Kvorum.Storage.Tests &&
        {Kvorum} sim --windows-disk --seed $SEED --seeds {(isLong ? 1000 : 50)} --out "$RESULTS"
        """),
    new(
        "wine", // The release's archive if there is one.
        $"""
        if [[ -d $RESULTS/release ]]; then
          unzip -q "$RESULTS"/release/*-win-x64.zip -d "$RESULTS" && mv "$RESULTS"/kvorum-*-win-x64 "$RESULTS/windows"
        else
          {Publish} src/Kvorum.Cli -r win-x64 -o "$RESULTS/windows"
        fi &&
        {(isLong ? $"{Publish} samples/ShopConfig -r win-x64 -o \"$RESULTS/shop\"" : "true")} &&
        KVORUM_TEST_EMULATOR=wine KVORUM_TEST_TARGET="$RESULTS/windows/kvorum.exe" \
          KVORUM_TEST_SAMPLE="$RESULTS/shop/ShopConfig.exe" \
          eng/wine.sh {Test} tests/Kvorum.Platform.Tests --filter '{campaigns}'
        """,
        ("type wine wineserver unzip", "wine, wine64 and unzip")),
    new(
        "arm",
        $"""
        {Publish} src/Kvorum.Cli -r linux-arm64 -o "$RESULTS/arm" &&
        QEMU_LD_PREFIX=/usr/aarch64-linux-gnu QEMU_SET_ENV="LD_LIBRARY_PATH=$KVORUM_TEST_ARM64_LIBRARIES" \
          KVORUM_TEST_EMULATOR=qemu-aarch64 KVORUM_TEST_TARGET="$RESULTS/arm/kvorum" \
          {Test} tests/Kvorum.Platform.Tests --filter FullyQualifiedName~DataTests
        """,
        ("type qemu-aarch64 && [[ -d $KVORUM_TEST_ARM64_LIBRARIES ]]", "qemu-user and Arm libraries (eng/tools.sh)"),
        IsLong: true),
    new("workflows", "actionlint .github/workflows/*.yml", ("type actionlint", "actionlint"), IsLong: true),
    new(
        "rocksdb",
        $"KVORUM_ENGINE=rocksdb KVORUM_ENGINE_BUFFER_BYTES=1MiB {Test} tests/Kvorum.System.Tests --filter "
        + $"'{string.Join('|', onRocksDb.Select(name => $"FullyQualifiedName~.{name}Tests"))}'"),
    new(
        "browser",
        $"export KVORUM_PROGRAM={Kvorum}; "
        + $"cd web && {Vitest} --config vitest.browser.config.ts --outputFile=\"$RESULTS/browser.xml\" "
        + (isLong ? "" : "browser/plain browser/data browser/auth browser/learn browser/tours"),
        ($"{HasNode} && type chromium", "chromium and Node.js 20.19 or later")),
    new(
        "cluster-mutants", // Each seeded bug must be found by the check that it is aimed at.
        $"""
        finds() (KVORUM_MUTANT=$1 {Mutated} verify cluster --faults $2 --out "$RESULTS/$1" | grep "^Anomaly.*: $3")
        {Build} src/Kvorum.Cli -c Release -p:Mutants=true &&
        finds 58 partition 'history: stale read' && finds 74 kill watch: && finds 75 none lease:
        """,
        IsLong: true),
    new("recordings", "cd web && KVORUM_RECORDINGS=\"$RESULTS/tours\" npm run recordings", (HasNode, "Node.js")),
];

var asked = args.Where(argument => argument is not ("--long" or "--no-skips")).ToArray();
if (!File.Exists("Kvorum.slnx") || asked.Except(steps.Select(step => step.Name)).Any())
{
    var names = string.Join(' ', steps.Select(step => $"[{step.Name}]"));
    Console.Error.WriteLine(
        $"Usage, in the repository's root: dotnet run eng/check.cs -- [--long] [--no-skips] {names}");
    return 2;
}

var results = Directory.CreateTempSubdirectory("kvorum-check-");
var total = Stopwatch.StartNew();
var failedSteps = new ConcurrentBag<string>();
var background = new List<(Step Step, Task Done)>();
foreach (var step in steps.Where(step => asked.Length == 0 ? isLong || !step.IsLong : asked.Contains(step.Name)))
{
    await Task.WhenAll(background.Where(other => Place(other.Step.Before) <= Place(step.Name))
        .Select(other => other.Done));
    if (step.Needs is var (probe, what) && !Run($"({probe}) &> /dev/null"))
    {
        Console.WriteLine($"== {step.Name}: {(maySkip ? "skipped" : "FAILED")}, it needs {what}");
        if (!maySkip)
        {
            failedSteps.Add(step.Name);
        }

        continue;
    }

    Console.WriteLine($"== {step.Name}");
    var done = Task.Factory.StartNew(() => RunStep(step), TaskCreationOptions.LongRunning);
    background.Add((step, done));
    await (step.Before is null ? done : Task.CompletedTask);
    if (failedSteps.Contains("build"))
    {
        break;
    }
}

await Task.WhenAll(background.Select(other => other.Done));
var tests = results.GetFiles().Where(file => file.Extension is ".trx" or ".xml").SelectMany(Read).ToList();
results.Delete(recursive: true);
List("slowest tests", tests.OrderByDescending(test => test.Seconds).Take(20));
var passedNames = tests.Where(test => test.Outcome == "Passed").Select(test => test.Name).ToHashSet();
var skipped = tests.FindAll(test => test.Outcome == "NotExecuted" && !passedNames.Contains(test.Name));
List("tests that no step has run", skipped);
var failed = tests.FindAll(test => test.Outcome is not ("Passed" or "NotExecuted"));
failed.AddRange(skipped.Where(test => !maySkip && test.Message?.Contains(ExpectedSkip) != true));
List("failed tests", failed);
var passed = tests.Count(test => test.Outcome == "Passed");
Console.WriteLine($"Took {total.Elapsed.TotalSeconds:F0} s. Failed steps: [{string.Join(", ", failedSteps)}]");
Console.WriteLine($"{passed} passed, {Math.Max(failed.Count, failedSteps.Count)} failed");
return failed.Count + failedSteps.Count == 0 && (passed > 0 || asked.Length > 0) ? 0 : 1;

int Place(string? name) => Array.FindIndex(steps, step => step.Name == name);

void RunStep(Step step)
{
    var watch = Stopwatch.StartNew();
    var log = $"\"$RESULTS/{step.Name}.log\"";
    var isGood = Run(step.Before is null
        ? step.Script
        : $"renice -n 10 $$ > /dev/null; trap 'cat {log}' EXIT; ({step.Script}\n) &> {log}");
    Console.WriteLine($"== {step.Name}: {(isGood ? "ok" : "FAILED")}, {watch.Elapsed.TotalSeconds:F0} s");
    if (!isGood)
    {
        failedSteps.Add(step.Name);
    }
}

// The seeds depend on the commit, so every change meets new ones. A step that hangs fails.
bool Run(string script)
{
    var prelude = $"""
        SEED=$((16#$(git rev-parse --short=10 HEAD 2> /dev/null || echo 0)))
        if [[ -x $RESULTS/native/kvorum ]]; then
          export KVORUM_PROGRAM=$RESULTS/native/kvorum KVORUM_TEST_NATIVE=$RESULTS/native
          export KVORUM_TEST_CLONE=$RESULTS/clone KVORUM_TEST_RELEASE=$RESULTS/release
        fi
        export KVORUM_ETCD_SEED=$((SEED % 1000000000)) KVORUM_FUZZ_SEED=$SEED
        export KVORUM_PROCEDURE_SEED=$KVORUM_ETCD_SEED
        export {(isLong ? "KVORUM_LONG=1 KVORUM_KILLS=220 KVORUM_FUZZ_INPUTS=125000" : "KVORUM_ETCD_REQUESTS=3000")}
        """;
    var start = new ProcessStartInfo("bash", ["-c", $"{prelude}\n{script}"]);
    start.Environment["RESULTS"] = results.FullName;
    using var process = Process.Start(start) ?? throw new InvalidOperationException("bash did not start.");
    if (!process.WaitForExit(TimeSpan.FromMinutes(isLong ? 180 : 60)))
    {
        process.Kill(entireProcessTree: true);
        return false;
    }

    return process.ExitCode == 0;
}

// A file of VSTest (TRX) or of Vitest (JUnit).
static IEnumerable<Result> Read(FileInfo file)
{
    var root = XElement.Load(file.FullName);
    var trx = root.Name.Namespace;
    return root.Descendants(trx + "UnitTestResult")
        .Select(test => new Result(
            (string?)test.Attribute("testName"), (string?)test.Attribute("outcome"),
            TimeSpan.Parse((string?)test.Attribute("duration") ?? "0", CultureInfo.InvariantCulture).TotalSeconds,
            test.Descendants(trx + "Message").FirstOrDefault()?.Value))
        .Concat(root.Descendants("testcase").Select(test => new Result(
            (string?)test.Attribute("name"),
            test.Element("failure") is not null ? "Failed" : test.Element("skipped") is null ? "Passed" : "NotExecuted",
            (double?)test.Attribute("time") ?? 0, test.Element("failure")?.Value)));
}

static void List(string title, IEnumerable<Result> tests)
{
    Console.WriteLine($"== {title}");
    foreach (var test in tests)
    {
        var lines = (test.Message ?? "").Split('\n', StringSplitOptions.RemoveEmptyEntries).Take(12);
        Console.WriteLine(string.Join("\n        ", lines.Prepend($"{test.Seconds,4:F0} s  {test.Name}")));
    }
}

/// <param name="Needs">A command that succeeds where the step can run, and what it looks for.</param>
/// <param name="Before">The step runs in the background, at low priority, and this later step waits for it.</param>
/// <param name="IsLong">The step runs only with --long, or by name.</param>
internal sealed record Step(
    string Name, string Script, (string Probe, string What)? Needs = null, string? Before = null, bool IsLong = false);

internal sealed record Result(string? Name, string? Outcome, double Seconds, string? Message);
