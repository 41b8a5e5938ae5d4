using System.Diagnostics;
using Kvorum.Commands.Client;
using Kvorum.Commands.Up;
using Kvorum.Server.Documents;
using Kvorum.Server.Health;
using Kvorum.Server.Hosting.Doctor;

namespace Kvorum.Harness.Verify;

/// <summary>
/// Checks that the nodes and 'kvorum doctor' report a lasting fault, and report no problem once it is healed.
/// </summary>
internal sealed class DiagnosisCheck(ProcessCluster cluster, RunStatistics statistics, CancellationToken cancel)
{
    /// <summary>The time limit for a diagnosis: the expected ten seconds, plus a margin for a busy machine.</summary>
    private const double DiagnosisSecondsMax = 25;

    private static readonly TimeSpan ResponseMax = TimeSpan.FromSeconds(1);

    private readonly HashSet<string> _diagnosed = [];
    private NodeProbeResult[] _before = [];
    private IReadOnlyList<Finding> _findings = [];

    /// <summary>
    /// How long it took for the fault injected in this test round to be diagnosed; null if the test did not wait for a
    /// diagnosis.
    /// </summary>
    public TimeSpan? Delay { get; private set; }

    /// <summary>
    /// Whether this run has already confirmed the diagnosis of a fault with these expected finding codes. Only the
    /// first code is compared.
    /// </summary>
    public bool HasSeen(string[] codes) => _diagnosed.Contains(codes[0]);

    /// <summary>
    /// Waits until both a node's self-check and 'kvorum doctor' report a problem with one of the target nodes. The
    /// doctor's finding must have one of the given codes.
    /// </summary>
    /// <param name="since">A stopwatch that was started when the fault was injected.</param>
    /// <param name="isHarmless">Given the leader's name, returns whether the fault has no effect to diagnose.</param>
    public async Task RequireAsync(
        LocalNode[] targets, string[] codes, Stopwatch since, Predicate<string>? isHarmless = null)
    {
        var view = await AwaitAsync(
            $"a finding {string.Join(" or ", codes)} about {targets[0].Name}",
            now => IsDiagnosed(now)
                || now.Answered.Any(node => node.IsLeader && isHarmless?.Invoke(node.Name) is true),
            DiagnosisSecondsMax);
        if (IsDiagnosed(view))
        {
            _diagnosed.Add(codes[0]);
            Delay = since.Elapsed;
            statistics.Count(Coverage.Diagnoses);
        }

        bool IsAbout(Finding finding) => targets.Any(target => finding.Nodes.Contains(target.Name));

        bool IsDiagnosed(ClusterView now) => _findings.Any(finding => codes.Contains(finding.Code) && IsAbout(finding))
            && now.Answered.Any(node => node.SelfCheck?.Problems.Any(IsAbout) is true);
    }

    /// <summary>
    /// Waits until 'kvorum doctor' reports no problem. The finding "slow-disk" is ignored, because it describes the
    /// test machine rather than an injected fault.
    /// </summary>
    public async Task RequireHealthyAsync()
    {
        await AwaitAsync(
            "the healed cluster to be called healthy",
            view => view.Answered.Count() == ProcessCluster.Size
                && _findings.All(finding => finding is { Severity: Severity.Advice } or { Code: "slow-disk" }));
        Delay = null;
    }

    private async Task<ClusterView> AwaitAsync(
        string goal, Predicate<ClusterView> condition, double secondsMax = Eventually.SecondsMax)
    {
        try
        {
            return await Eventually.GetAsync(goal, ExamineAsync, cancel, condition, secondsMax);
        }
        catch (AnomalyException e)
        {
            var found = _findings.Select(finding => $"{finding.Code}: {finding.What}").DefaultIfEmpty("nothing.");
            throw new AnomalyException("diagnosis", $"{e.Message} The doctor reports {string.Join(' ', found)}");
        }
    }

    private async Task<ClusterView> ExamineAsync()
    {
        var view = await ClusterView.AskAsync(
            cluster.Client, [.. cluster.Nodes.Select(node => node.ClientUrl)], ResponseMax, cancel);
        NodeProbeResult[] now = [.. view.Nodes.Select(node => new NodeProbeResult(node, null, null))];
        _findings = Diagnosis.Of(Checkup.Of(_before, now, view.Membership, 0));
        _before = now;
        return view;
    }
}
