// Every check of a change: dotnet run eng/check.cs -- [--quick | --long] [--ci] [STEP...]
// This file orders the steps and reports on them; eng/steps.sh says what each does.
// --quick runs only the steps that need nothing but the SDK. Named steps run alone, on what is built.
// Without --long each long campaign contributes a sample, and the slowest checks take turns by seed.
// KVORUM_TEST_SEED replaces the seed, and KVORUM_TEST_TURNS the choice of turns.
// --ci installs the tools. A skipped step then fails, as does a skipped test that no other step has passed.
// The steps after 'release' test its native program; without it, KVORUM_PROGRAM or else the Debug build.
#:property PublishAot=false
#:property RunAnalyzers=true
#:property AllowUnsafeBlocks=true
#:property GenerateDocumentationFile=true
#:property RestorePackagesWithLockFile=false

using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using System.Runtime.InteropServices;
using System.Xml.Linq;

// The only reason for which --ci lets a test go unrun: no installation can bring back a clone's history.
const string ExpectedSkip = "This clone lacks commit";
const int LacksTool = 77;
const int TicksPerSecond = 100; // In /proc.

if (args is [Subreaper.Command, .. var command])
{
    return Subreaper.Execute(command);
}

// A step starts when those that it names have ended. Two chains of tests that mostly wait run side by side, and
// steps that only compute use the CPU time that they leave.
Step[] steps =
[
    new("tools", []),
    new("build", [], IsBackground: true),
    new("format", ["build"], IsBackground: true),
    new("test", ["tools", "build"]),
    new("released", ["tools", "build"], IsBackground: true),
    new("clients", ["released"], IsBackground: true),
    new("release", ["test"], IsBackground: true),
    new("web", ["test"], IsBackground: true),
    new("mutants-build", ["released", "web"], IsBackground: true),

    new("system", ["released", "release"]),
    new("rocksdb", ["system"]),
    new("cluster", ["rocksdb"]),
    new("browser", ["cluster", "web"]),
    new("wine", ["browser"]),
    new("recordings", ["wine", "web", "mutants-build"]),

    new("image", ["released", "release"]),
    new("campaigns", ["image"]),
    new("packages", ["campaigns"]),

    new("comparison", ["packages", "wine", "clients"]),

    new("simulation", ["release"], IsBackground: true),
    new("windows-disk", ["simulation"], IsBackground: true),
    new("mutants", ["mutants-build"], IsBackground: true),

    // Emulation takes every core, so this step runs alone.
    new("machines", ["comparison", "recordings", "mutants", "windows-disk"]),

    new("workflows", ["tools"], IsLong: true),
    new("rehearsal", ["machines"], IsLong: true),
    new("arm", ["rehearsal"], IsLong: true),
    new("cluster-mutants", ["arm"], IsLong: true),
    new("starved", ["cluster-mutants"], IsLong: true),
];

var (isQuick, isLong, isCi) = (args.Contains("--quick"), args.Contains("--long"), args.Contains("--ci"));
var asked = args.Except(["--quick", "--long", "--ci"]).Concat(isQuick ? ["build", "format", "test"] : []).ToList();
if (asked.Intersect(["mutants", "recordings", "cluster-mutants"]).Any())
{
    asked.Add("mutants-build");
}

if (!File.Exists("Kvorum.slnx") || (isQuick && isLong) || asked.Except(steps.Select(step => step.Name)).Any())
{
    Console.Error.WriteLine("Usage, in the repository's root: dotnet run eng/check.cs -- [--quick | --long] [--ci] "
        + $"[STEP...]\nSteps: {string.Join(' ', steps.Select(step => step.Name))}");
    return 2;
}

if (!OperatingSystem.IsLinux())
{
    Console.Error.WriteLine("This needs Linux. Elsewhere, run 'dotnet build -p:RunAnalyzers=true', "
        + "'dotnet test --no-build' and 'dotnet format whitespace'.");
    return 2;
}

// The groups cost about the same. With three, the choice is independent of what even and odd seeds choose.
string[][] turnGroups = [["wine", "procedures", "guides"], ["chart"], ["machines", "limits"]];
string[] allTurns = [.. turnGroups.SelectMany(group => group)];
var seed = ReadSeed();
var turns = Environment.GetEnvironmentVariable("KVORUM_TEST_TURNS")?.Split(' ', StringSplitOptions.RemoveEmptyEntries)
    ?? (isLong || asked.Count > 0 ? allTurns : turnGroups[(seed ?? 0) % turnGroups.Length]);
if (seed is null || turns.Except(allTurns).Any())
{
    Console.Error.WriteLine($"Expected a number from 0 to {int.MaxValue} in KVORUM_TEST_SEED, and any of "
        + $"'{string.Join(' ', allTurns)}' in KVORUM_TEST_TURNS.");
    return 2;
}

// Some tests run the program in this folder as another user.
var results = Directory.CreateTempSubdirectory("kvorum-check-");
results.UnixFileMode |= UnixFileMode.GroupExecute | UnixFileMode.OtherExecute;
var (total, machineCpuAtStart) = (Stopwatch.StartNew(), MachineCpuSeconds());

// After a hang or Ctrl-C, the running steps fail, and their output is still shown.
using var stop = new CancellationTokenSource(TimeSpan.FromMinutes(isLong ? 24 * 60 : 85));
using var onInterrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, Stop);
using var onTerminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, Stop);
var runs = new ConcurrentQueue<StepRun>();
var tasks = new Dictionary<string, Task>();
foreach (var step in steps)
{
    tasks[step.Name] = RunAfterAsync(step, [.. step.After.Select(name => tasks[name])]);
}

await Task.WhenAll(tasks.Values);
var tests = results.GetFiles().Where(file => file.Extension is ".trx" or ".xml").SelectMany(ReadTests).ToList();
var cpuByClass = results.GetFiles("*.cpu").SelectMany(file => File.ReadAllLines(file.FullName))
    .Select(line => line.Split(' ')).ToLookup(words => words[0], words => Number(words[1]) / 1e9);
results.Delete(recursive: true);

Console.WriteLine("== slowest test classes\n  wall    CPU  tests");
foreach (var group in tests.GroupBy(test => test.Class).OrderByDescending(WallSeconds).Take(isQuick ? 10 : 40))
{
    var cpu = cpuByClass.Contains(group.Key) ? $"{cpuByClass[group.Key].Sum():F0} s" : "-";
    Console.WriteLine($"{WallSeconds(group),4:F0} s {cpu,6} {group.Count(),6}  {group.Key}");
}

Console.WriteLine("== steps\n start   wall    CPU");
foreach (var run in runs.OrderBy(run => run.Start))
{
    Console.WriteLine($"{run.Start,4:F0} s {run.Wall,4:F0} s {run.Cpu,4:F0} s  {run.Name}: {run.Outcome}");
}

var passedNames = tests.Where(test => test.Outcome == "Passed").Select(test => test.Name).ToHashSet();
var skipped = tests.FindAll(test => test.Outcome == "NotExecuted" && !passedNames.Contains(test.Name));
var failed = tests.FindAll(test => test.Outcome is not ("Passed" or "NotExecuted"));
failed.AddRange(skipped.Where(test => isCi && test.Message?.Contains(ExpectedSkip) != true));
List("tests that no step has run", skipped);
var logged = runs.SelectMany(run => Lines(run.Log));
foreach (var line in logged.Where(line => line.StartsWith("INCONCLUSIVE:", StringComparison.Ordinal)))
{
    Console.WriteLine(line);
}

foreach (var run in runs.Where(run => run.Outcome == StepRun.Failed))
{
    Console.WriteLine($"== from the output of {run.Name}\n{string.Join('\n', Excerpt(run.Log))}");
}

List("failed tests", failed);
var passed = tests.Count(test => test.Outcome == "Passed");
var failedSteps = runs.Count(run => run.Outcome == StepRun.Failed) + (stop.IsCancellationRequested ? 1 : 0);
if (asked.Count == 0 && failedSteps == 0)
{
    // A filter that matches nothing fails no step.
    var projects = Directory.GetDirectories("tests", "Kvorum.*").Select(Path.GetFileName)
        .Where(project => project != "Kvorum.Platform.Tests" || turns.Contains("wine"));
    foreach (var project in projects.Except(tests.Select(test => test.Project).Append("Kvorum.TestSupport")))
    {
        Console.WriteLine($"No step has run a test of {project}.");
        failedSteps++;
    }
}

Console.WriteLine($"To repeat this run: KVORUM_TEST_SEED={seed} KVORUM_TEST_TURNS='{string.Join(' ', turns)}'");
Console.WriteLine($"Took {total.Elapsed.TotalSeconds:F0} s. The whole machine used "
    + $"{MachineCpuSeconds() - machineCpuAtStart:F0} s of CPU time on {Environment.ProcessorCount} cores.");
Console.WriteLine($"{passed} passed, {Math.Max(failed.Count, failedSteps)} failed");
return failed.Count + failedSteps == 0 && (passed > 0 || !runs.Any(run => run.Name == "test")) ? 0 : 1;

async Task RunAfterAsync(Step step, Task[] earlier)
{
    await Task.WhenAll(earlier);
    var isChosen = step.Name == "tools" ? isCi
        : asked.Count > 0 ? asked.Contains(step.Name)
        : allTurns.Contains(step.Name) ? turns.Contains(step.Name)
        : isLong || !step.IsLong;
    var isHopeless = runs.Any(run => run is { Name: "tools" or "build", Outcome: StepRun.Failed });
    if (isChosen && !isHopeless && !stop.IsCancellationRequested)
    {
        Console.WriteLine($"== {step.Name}: started");
        var run = await RunAsync(step);
        Console.WriteLine($"== {step.Name}: output\n{run.Log}== {step.Name}: {run.Outcome}, {run.Wall:F0} s");
        runs.Enqueue(run);
    }
}

void Stop(PosixSignalContext signal)
{
    signal.Cancel = true;
    stop.Cancel();
}

async Task<StepRun> RunAsync(Step step)
{
    var start = new ProcessStartInfo(
        Environment.ProcessPath ?? "",
        [Subreaper.Command, "nice", "-n", step.IsBackground ? "10" : "0", "eng/steps.sh", step.Name]);
    start.Environment["RESULTS"] = results.FullName;
    start.Environment["KVORUM_LONG"] = isLong ? "1" : null;
    start.Environment["SEED"] = $"{seed}";
    start.Environment["TURNS"] = string.Join(' ', turns);
    var began = total.Elapsed.TotalSeconds;
    using var process = Process.Start(start) ?? throw new InvalidOperationException($"{step.Name} did not start.");
    await using var _ = stop.Token.Register(() => process.Kill(entireProcessTree: true));
    await process.WaitForExitAsync();

    var cpu = Number(ReadResult($"{step.Name}.ticks")) / TicksPerSecond;
    var outcome = process.ExitCode == 0 ? "ok" : process.ExitCode == LacksTool && !isCi ? "skipped" : StepRun.Failed;
    var log = ReadResult($"{step.Name}.log");
    return new StepRun(step.Name, outcome, began, total.Elapsed.TotalSeconds - began, cpu, log);
}

string ReadResult(string name) => results.GetFiles(name) is [var file] ? File.ReadAllText(file.FullName) : "";

// A step that was stopped can leave an incomplete file.
static IEnumerable<TestRun> ReadTests(FileInfo file)
{
    try
    {
        return TestRun.Read(file);
    }
    catch (System.Xml.XmlException e)
    {
        return [new TestRun(file.Name, file.Name, "Failed", 0, e.Message)];
    }
}

// By default it comes from the commit's hash, so every change meets a new one.
static int? ReadSeed()
{
    if (Environment.GetEnvironmentVariable("KVORUM_TEST_SEED") is [_, ..] given)
    {
        return int.TryParse(given, NumberStyles.None, CultureInfo.InvariantCulture, out var number) ? number : null;
    }

    var start = new ProcessStartInfo("sh", ["-c", "git rev-parse -q --verify HEAD 2> /dev/null"])
    {
        RedirectStandardOutput = true,
    };
    using var git = Process.Start(start);
    return git?.StandardOutput.ReadLine() is { } hash ? Convert.ToInt32(hash[..7], 16) : 0;
}

static double WallSeconds(IEnumerable<TestRun> tests) => tests.Sum(test => test.Seconds);

static double Number(string text) => double.TryParse(text, CultureInfo.InvariantCulture, out var number) ? number : 0;

// The columns are user, nice, system, idle, iowait, irq and softirq.
static double MachineCpuSeconds() => File.ReadLines("/proc/stat").First()
    .Split(' ', StringSplitOptions.RemoveEmptyEntries)[1..8]
    .Where((_, i) => i is not (3 or 4)).Sum(Number) / TicksPerSecond;

// A test process that crashes leaves no results, only its exit code and error output. Exit code 2 is for failed tests.
static string[] Excerpt(string log)
{
    const int LinesMax = 25;
    var lines = Lines(log);
    var crash = Array.FindIndex(lines, line => line.StartsWith("Unhandled exception", StringComparison.Ordinal)
        || (line.StartsWith("Exit code: ", StringComparison.Ordinal) && line != "Exit code: 2"));
    return [.. crash >= 0 ? lines.Skip(crash - 1).Take(LinesMax) : lines.TakeLast(LinesMax)];
}

static void List(string title, List<TestRun> tests)
{
    const int StackLinesMax = 6;
    if (tests.Count > 0)
    {
        Console.WriteLine($"== {title}");
    }

    foreach (var test in tests)
    {
        var lines = StartAndEnd(test.Message).Concat(Lines(test.Stack).Take(StackLinesMax));
        Console.WriteLine(string.Join("\n        ", lines.Prepend($"{test.Seconds,4:F0} s  {test.Name}")));
    }
}

// A message that quotes a command's output names the command at its start, and the error at its end.
static string[] StartAndEnd(string? message)
{
    const int StartLines = 12;
    const int EndLines = 30;
    var lines = Lines(message);
    var omitted = lines.Length - StartLines - EndLines;
    return omitted > 1 ? [.. lines[..StartLines], $"[{omitted} lines omitted]", .. lines[^EndLines..]] : lines;
}

static string[] Lines(string? text) => (text ?? "").Split('\n', StringSplitOptions.RemoveEmptyEntries);

/// <param name="IsBackground">The step has no test with a short timeout, so it runs at low priority.</param>
/// <param name="IsLong">The step runs only with --long, or by name.</param>
internal sealed record Step(string Name, string[] After, bool IsBackground = false, bool IsLong = false);

/// <summary>Times are in seconds.</summary>
internal sealed record StepRun(string Name, string Outcome, double Start, double Wall, double Cpu, string Log)
{
    public const string Failed = "FAILED";
}

internal sealed record TestRun(string Class, string? Name, string? Outcome, double Seconds, string? Message)
{
    public string? Project { get; private init; }

    public string? Stack { get; private init; }

    /// <summary>A file of xunit (TRX) or of Vitest (JUnit).</summary>
    public static IEnumerable<TestRun> Read(FileInfo file)
    {
        var root = XElement.Load(file.FullName);
        var trx = root.Name.Namespace;
        var classById = root.Descendants(trx + "UnitTest").ToLookup(
            test => (string?)test.Attribute("id"),
            test => (string?)test.Element(trx + "TestMethod")?.Attribute("className"));
        var ofXunit = root.Descendants(trx + "UnitTestResult").Select(test => new TestRun(
            classById[(string?)test.Attribute("testId")].FirstOrDefault() ?? "",
            (string?)test.Attribute("testName"), (string?)test.Attribute("outcome"),
            TimeSpan.Parse((string?)test.Attribute("duration") ?? "0", CultureInfo.InvariantCulture).TotalSeconds,
            (test.Descendants(trx + "ErrorInfo").Elements(trx + "Message").FirstOrDefault()
                ?? test.Element(trx + "Output"))?.Value)
        {
            Stack = test.Descendants(trx + "StackTrace").FirstOrDefault()?.Value,
        });
        var ofVitest = root.Descendants("testcase").Select(test => new TestRun(
            (string?)test.Attribute("classname") ?? "", (string?)test.Attribute("name"),
            test.Element("failure") is not null ? "Failed" : test.Element("skipped") is null ? "Passed" : "NotExecuted",
            (double?)test.Attribute("time") ?? 0, test.Element("failure")?.Value));
        var assembly = (string?)root.Descendants(trx + "TestMethod").FirstOrDefault()?.Attribute("codeBase");
        return ofXunit.Select(test => test with { Project = Path.GetFileNameWithoutExtension(assembly) })
            .Concat(ofVitest);
    }
}

/// <summary>
/// Makes a step the parent of every process that it leaves behind, such as the compiler server and MSBuild's workers.
/// It can then stop them, and its CPU time includes theirs.
/// </summary>
internal static partial class Subreaper
{
    public const string Command = "--as-subreaper";

    private const int SetChildSubreaper = 36;

    /// <summary>Replaces this process with the command, and returns only if that fails.</summary>
    public static int Execute(string[] command) =>
        Prctl(SetChildSubreaper, 1) == 0 ? Execvp(command[0], [.. command, null]) : 1;

    [LibraryImport("libc", EntryPoint = "prctl")]
    private static partial int Prctl(int option, nint value);

    [LibraryImport("libc", EntryPoint = "execvp", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Execvp(string file, string?[] arguments);
}
