using Kvorum.Node;
using Kvorum.Server.Documents;
using Kvorum.Server.Load;

namespace Kvorum.Server.Health;

/// <summary>
/// Finds problems that persisted over a node's last few seconds. A normal election is too short to be reported.
/// </summary>
/// <param name="samples">The node's recent samples: one per second, oldest first.</param>
internal sealed class LastingProblems(IReadOnlyList<Sample> samples, Func<ulong, string> nameOf, long electionTimeoutMs)
{
    /// <summary>
    /// Errors are reported only if they occur in at least this many different seconds. Fewer could result from a single
    /// election or burst.
    /// </summary>
    private const int ErrorSecondsMin = 3;

    private readonly NodeStatus _then = samples[0].Status;
    private readonly NodeStatus _now = samples[^1].Status;

    private string Name => _now.Name;

    private bool IsVoter => _now.Members.Any(member => member.Node == _now.Node && member.IsVoter);

    private bool HasLedThroughout => Lasts(status => status.Role is NodeRole.Leader && status.Term == _now.Term);

    public IEnumerable<Finding> Find()
    {
        if (_now.Role is NodeRole.Stopped)
        {
            return [];
        }

        Finding?[] own =
        [
            Unavailable(), LargeWritesFailing(), Impaired() ?? SlowDisk(), Overloaded(), QuotaExceeded(), Voteless(),
        ];
        return own.OfType<Finding>().Select(finding => finding with { Nodes = [Name] })
            .Concat(_now.Members.Where(member => member.IsVoter && member.Node != _now.Node).SelectMany(Voter))
            .Concat(HasLedThroughout ? samples[^1].RoundTripsMs.Keys.Select(Latency).OfType<Finding>() : []);
    }

    /// <summary>
    /// Returns the most specific finding that explains why requests to this node are failing; null if there is none.
    /// </summary>
    private Finding? Unavailable()
    {
        if (_now.Mending is null && Lasts(status => ReferenceEquals(status, _now)))
        {
            return new Finding(
                Severity.Broken, "replica-stalled", $"{Name} has stopped processing Raft messages and requests.",
                "Check its disk and CPU. If the problem persists, restart the node.");
        }

        if (_now.Mending is { } repair)
        {
            return new Finding(
                Severity.Weak, "repairing", $"{Name} does not serve requests or vote: {repair}.",
                "Keep the other nodes running, and check this node's disk.");
        }

        if (Lasts(status => status.Leader is null))
        {
            return new Finding(
                Severity.Broken, Finding.NoLeader, $"{Name} has no leader, so writes and reads sent to it fail.",
                "Check that a majority of the voters is running with its data, and that they reach each other's peer "
                + "URLs. A new cluster needs all its initial members.");
        }

        var isStalled = _now.CommitIndex < _then.LastLogIndex
            && Lasts(status => status.Term == _now.Term && status.CommitIndex == _now.CommitIndex);
        if (isStalled && HasLedThroughout)
        {
            return new Finding(
                Severity.Broken, "commit-stalled", $"Writes fail: {Name} is the leader, but no majority stores them.",
                "Check the disks of all voters and the network between them.");
        }

        // A learner is expected to refuse requests while it receives and loads a large store.
        var isCatchingUp = !IsVoter && _now.Impairment is Impairment.FarBehind or Impairment.ApplyStalled;
        return isStalled || (_now.IsRefusing && !isCatchingUp) || SecondsFailing() >= ErrorSecondsMin
            ? new Finding(
                Severity.Broken, Finding.RequestsFailing, $"Writes or reads sent to {Name} keep failing.",
                "Check the disks of all voters, its log for slow requests and elections, and its CPU and network.")
            : null;
    }

    /// <summary>
    /// Counts the seconds in which requests failed. Ignores failures during startup, before the node knew a leader and
    /// had applied an entry, unless the node has lost its leader since. Health probes cause such failures after every
    /// start, and while a new member is receiving its snapshot.
    /// </summary>
    private int SecondsFailing()
    {
        Sample[] sinceLeader = [.. samples.SkipWhile(sample => sample.Status.Leader is null)];
        IReadOnlyList<Sample> counted = sinceLeader.All(sample => sample.Status.Leader is not null)
            ? [.. sinceLeader.SkipWhile(sample => sample.Status.AppliedIndex == 0 && sample.Status.Term == _now.Term)]
            : samples;
        return counted.Zip(counted.Skip(1)).Count(pair => pair.Second.Failures > pair.First.Failures);
    }

    private Finding? LargeWritesFailing() => samples[^1].FailingWriteBytes is { } bytes && _now.Leader is { } leader
        ? new Finding(
            Severity.Weak, Finding.LargeWritesFailing,
            $"Writes of {SizeText.Of(bytes)} or more that {Name} forwards to the leader, {nameOf(leader)}, keep "
                + "getting no response.",
            "If smaller writes succeed, the link drops large packets or is too slow: compare the MTU of both machines "
                + "and of the network between them ('ping -M do -s 1472 HOST' tests 1,500 bytes).")
        : null;

    private Finding? Impaired()
    {
        var severity = _now.Role is NodeRole.Leader ? Severity.Broken : Severity.Weak;
        return _now.Impairment switch
        {
            Impairment.DiskFull => new Finding(
                Severity.Broken, "disk-full", $"The disk of {Name} is full: it cannot write its log.",
                DiskFindings.FreeSpace),
            Impairment.DiskHung => new Finding(
                severity, "disk-hung",
                $"The disk of {Name} hangs: a log sync has not returned for {_now.SyncAge.TotalSeconds:0} s.",
                "Check the device and the kernel log. If it does not recover, replace the member ('kvorum member "
                    + "replace')."),
            Impairment.FarBehind => new Finding(
                severity, "far-behind", $"{Name} is {_now.BehindAge.TotalSeconds:0} s behind the leader.",
                "If LAG in 'kvorum status' does not fall, check its link to the leader and its disk."),
            Impairment.ApplyStalled => new Finding(
                severity, "apply-stalled",
                $"Committed entries have waited {_now.ApplyAge.TotalSeconds:0} s to be applied on {Name}.",
                "If LAG in 'kvorum status' does not fall, check its CPU, memory and disk."),
            _ => null,
        };
    }

    private Finding? Voteless() => Lasts(status => status is { MayVote: false, Leader: not null }) && IsVoter
        ? new Finding(Severity.Weak, "no-vote", $"{Name} is running but does not vote.", NodeFindings.RegainVote)
        : null;

    /// <summary>
    /// Reports the disk as slow if it was slow in nearly all of the sampled one-second intervals. An interval counts as
    /// slow if too many of the log syncs that finished during it were slow, or if a slow sync was still running when it
    /// ended.
    /// </summary>
    private Finding? SlowDisk()
    {
        var syncs = samples[^1].Syncs.Since(samples[0].Syncs);
        var seconds = SecondsWith((before, after) =>
            after.Syncs.Since(before.Syncs).IsSlow || after.Status.SyncAge.TotalSeconds > SyncTimes.SlowSeconds);
        return syncs.IsSlow && seconds >= samples.Count - 2
            ? DiskFindings.Slow(Name, syncs, $"in the last {samples.Count - 1} s")
            : null;
    }

    private Finding? Overloaded()
    {
        var resources = Enum.GetValues<LoadResource>().Where(resource => resource is not LoadResource.Quota).ToArray();
        var names = resources.Where(resource => SecondsRefusing(resource) > 0).Select(Shortages.NameOf);
        return SecondsRefusing(resources) >= ErrorSecondsMin
            ? new Finding(
                Severity.Weak, "overloaded",
                $"{Name} keeps refusing clients, because these resources are full: {string.Join(", ", names)}.",
                "Its log and 'kvorum doctor', run as root, name the users. Reduce their load, spread the clients over "
                    + "all nodes, or raise the limit that it names.")
            : null;
    }

    private Finding? QuotaExceeded() => SecondsRefusing(LoadResource.Quota) >= ErrorSecondsMin
        ? new Finding(
            Severity.Advice, "quota-exceeded", $"{Name} keeps refusing requests that exceed a quota.",
            "Its log and 'kvorum doctor', run as root, name the quota. Reduce its use, or raise it with 'kvorum quota "
                + "set'.")
        : null;

    private int SecondsRefusing(params LoadResource[] resources) => SecondsWith((before, after) =>
        resources.Any(resource => after.Refusals[(int)resource] > before.Refusals[(int)resource]));

    private IEnumerable<Finding> Voter(MemberStatus voter)
    {
        var state = LastsFor(voter, member => !member.IsConnected) ? "is not connected to"
            : !HasLedThroughout ? null
            : LastsFor(voter, member => !member.IsActive) ? "is connected but does not respond to"
            : LastsFor(voter, member => member.Match < _then.LastLogIndex) ? "does not store the recent log entries of"
            : null;
        if (state is not null)
        {
            var name = nameOf(voter.Node);
            yield return new Finding(
                Severity.Weak, Finding.VoterUnavailable,
                $"{name} {state} {Name}, so the cluster tolerates one failure fewer.",
                $"Check that {name} is running, then its log, its disk and its network.")
            {
                Nodes = [name],
            };
        }
    }

    private Finding? Latency(string peer) => SettingFindings.Latency(
        Name, peer, samples.Min(sample => sample.RoundTripsMs.GetValueOrDefault(peer)), electionTimeoutMs);

    private bool Lasts(Func<NodeStatus, bool> condition) => samples.All(sample => condition(sample.Status));

    private bool LastsFor(MemberStatus voter, Func<MemberStatus, bool> condition) =>
        Lasts(status => status.Members.Any(member => member.Node == voter.Node && condition(member)));

    private int SecondsWith(Func<Sample, Sample, bool> condition) =>
        samples.Zip(samples.Skip(1), condition).Count(holds => holds);
}
