using Kvorum.Server.Documents;
using Kvorum.Server.Requests;
using Kvorum.Server.Security;
using Kvorum.Server.Settings;
using Kvorum.Server.Status;
using Kvorum.Storage;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Health;

/// <summary>
/// Diagnoses this node once a second and logs what changes. The status, the metrics and the health checks show the same
/// report, and 'kvorum doctor' and the dashboard include it in their findings.
/// </summary>
internal sealed class SelfCheck(
    ServerContext context, StatusSources sources, LiveCredentials[] ports, ILogger logger)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private readonly long _startedAt = context.Time.GetTimestamp();
    private readonly bool _hadMemberFile = HasMemberFile(context.Options);
    private readonly string[] _replacedData = Notes.ReplacedIn(context.Options.DataPath);
    private readonly MemoryNotes _memory = new(context.Options, context.Time);
    private readonly GrowthTrend _data = new();
    private readonly GrowthTrend _disk = new();

    /// <summary>
    /// The number of consecutive samples in which a problem must appear before it is reported. Samples are counted
    /// instead of elapsed time, so that a pause of this process is not blamed on other nodes.
    /// </summary>
    private readonly int _windowSamples = (int)Math.Max(5, 4 * (context.Options.ElectionTimeout / Interval));

    private volatile Sample[] _window = [];
    private volatile SelfReport _forecasts = SelfReport.Empty;
    private Dictionary<string, Finding> _logged = [];
    private Note[] _loggedNotes = [];

    public ReplicaComparison Replicas { get; } = new(context, sources);

    /// <summary>
    /// Returns the current report. It takes a fresh sample, so a problem disappears as soon as its cause does.
    /// Thread-safe.
    /// </summary>
    public SelfReport Report()
    {
        var own = StatusRoutes.OwnReport(context, sources, _forecasts);
        return Report(_window, Sample.Of(context, own), own);
    }

    public async Task RunAsync(CancellationToken stop)
    {
        using var timer = new PeriodicTimer(Interval, context.Time);
        while (await timer.WaitForNextTickAsync(stop).ConfigureAwait(false))
        {
            Check();
        }
    }

    private static bool HasMemberFile(ServerOptions options) =>
        File.Exists(Path.Combine(options.DataPath, DataPathCheck.MemberFileName));

    private void Check()
    {
        var own = StatusRoutes.OwnReport(context, sources, _forecasts);
        var window = _window;
        var sample = Sample.Of(context, own);
        _window = [.. window.TakeLast(_windowSamples - 1), sample];
        _forecasts = Forecast(sample, own);
        var report = Report(window, sample, own);
        Log(report.Problems);
        Log([.. report.Notes, .. Replicas.Differences]);
    }

    private SelfReport Report(Sample[] window, Sample now, NodeReport own)
    {
        var lasting = window.Length < _windowSamples
            ? []
            : new LastingProblems([.. window, now], context.Members.NameOf, own.ElectionTimeoutMs).Find();
        var conflicts = sources.Splits().Concat(Replicas.Findings)
            .Select(finding => finding with { ToDo = context.Options.Reword(finding.ToDo) });
        var checkup = Checkup.Of(own);
        var problems = DiskFindings.Of(checkup).Concat(HistoryFindings.Of(checkup))
            .Concat(sources.Features.SelectMany(feature => feature.Diagnose(own)))
            .Concat(lasting).Concat(conflicts).Concat(Limits(own.Name))
            .Concat(ports.SelectMany(port => CertificateExpiry.Of(port, own.Name, context.Time.GetUtcNow())));
        string[] replaced = [.. _replacedData.Where(Directory.Exists).Select(path => Path.GetFileName(path))];
        var notes = Notes.OfOneNode(own, context.Options, replaced)
            .Concat(_memory.Of(own.Name))
            .Select(note => note with { ToDo = context.Options.Reword(note.ToDo) });
        return _forecasts with
        {
            Notes = [.. notes],
            Problems = [.. problems.OrderBy(problem => problem.Severity)],
            Shortages = context.Gate.Shortages.Recent() is [_, ..] recent ? recent : null,
        };
    }

    private IEnumerable<Finding> Limits(string node)
    {
        var (count, countMax, openFilesMax) = context.Connections.Occupancy;
        Finding?[] found =
        [
            LimitFindings.OfConnections(node, count, countMax, openFilesMax),
            LimitFindings.OfInodes(node, DiskSpace.FreeInodesOf(context.Options.DataPath)),
            _hadMemberFile && !HasMemberFile(context.Options) ? LimitFindings.OfMissingData(node) : null,
        ];
        return found.OfType<Finding>();
    }

    /// <summary>
    /// Forecasts when the storage quota will be reached and when the disk will be full. The forecast ignores the Raft
    /// log and any key history that is compacted automatically, because they grow only temporarily.
    /// </summary>
    private SelfReport Forecast(Sample sample, NodeReport own)
    {
        var second = (long)context.Time.GetElapsedTime(_startedAt).TotalSeconds;
        var used = own.KeptBytes;
        var transient = sample.Status.WalBytes + own.StoreBytes - own.KeptBytes;
        var disk = own.DiskFreeBytes is { } free ? _disk.Add(second, -(free + transient), free) : null;
        return new SelfReport(
            [],
            own.StoreBytesMax is { } quota ? _data.Add(second, used, quota - used) : null,
            // Drop a disk-full forecast that is based on a minute or less and is not urgent. Other programs' temporary
            // files can cause such a trend.
            disk is { IsDue: false, WindowSeconds: <= 60 } ? null : disk);
    }

    private void Log(IReadOnlyList<Finding> problems)
    {
        var current = problems.DistinctBy(problem => problem.Key).ToDictionary(problem => problem.Key);
        foreach (var (_, problem) in _logged.Where(entry => !current.ContainsKey(entry.Key)))
        {
            logger.ProblemEnded(problem.Code, problem.Nodes.Count > 0 ? problem.Nodes[0] : "the cluster");
        }

        foreach (var (_, problem) in current.Where(entry => !_logged.ContainsKey(entry.Key)))
        {
            var level = problem.Severity is Severity.Broken ? LogLevel.Error : LogLevel.Warning;
            logger.ProblemBegan(level, problem.Code, problem.What, problem.ToDo);
        }

        _logged = current;
    }

    private void Log(Note[] notes)
    {
        foreach (var note in notes.ExceptBy(_loggedNotes.Select(logged => logged.Code), note => note.Code))
        {
            var toDo = context.Options.Reword(note.ToDo);
            logger.NoteGiven(note.Code, note.What, toDo);
        }

        _loggedNotes = notes;
    }
}
