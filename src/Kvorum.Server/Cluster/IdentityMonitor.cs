using System.Text;
using Kvorum.Node;
using Kvorum.Server.Documents;
using Kvorum.Server.Input;
using Kvorum.Server.Jobs;
using Kvorum.Server.Peers;
using Kvorum.Server.Requests;
using Kvorum.Server.Security;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Cluster;

/// <summary>
/// Detects split clusters and duplicate members while the node runs, by applying <see cref="IdentityRule"/>. It probes
/// peers that refuse this node's connections, and the addresses of former and configured members. Probing is necessary
/// because nodes there would never connect to this node themselves.
/// </summary>
/// <param name="end">Stops the node with a message.</param>
internal sealed class IdentityMonitor(
    ServerContext context, MemberMetadata metadata, IdentityExchange exchange, LiveCredentials tls, Action<string> end)
{
    /// <summary>
    /// A file in the data directory that records why the node's cluster was replaced. While it exists, the node refuses
    /// to start.
    /// </summary>
    public const string ReplacedFileName = "replaced.txt";

    /// <summary>
    /// A finding is reported only after this many consecutive rounds of probes, because a former member may run briefly
    /// before it learns that it has to stop.
    /// </summary>
    private const int RoundsMin = 3;

    private const int DefaultPeerPort = 2380;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);

    private readonly Uri _address = MemberUrl.OwnPeerUrl(context.Options);
    private readonly IdentityFindings _texts = new(context.Options, metadata);
    private volatile Finding[] _findings = [];

    /// <summary>
    /// While this single node has suspended client requests because a larger cluster lists it as a member, the members
    /// of that cluster; otherwise empty.
    /// </summary>
    private Contact[] _pausedFor = [];
    private bool _isPaused;

    /// <summary>The problems found by the latest round of identity probes to other nodes. Thread-safe.</summary>
    public IReadOnlyList<Finding> Findings => _findings;

    public static string DuplicateText(MemberMetadata metadata, Uri running) =>
        $"Node {metadata.Name} of cluster {metadata.ClusterId:x16} is already running at {running}, so this is a copy "
        + "of its data or settings. If this one is the original, stop the other and start this one again. To add a "
        + "member, use an empty data directory, another --name and --join. To make a separate cluster of a copied "
        + "directory, use --force-new-cluster and another peer URL.";

    public static string PredecessorText(
        ServerOptions options, MemberMetadata metadata, Respondent running, bool isForced) =>
        (running.HasLeader
            ? $"Cluster {running.Cluster:x16} still has a leader, as {running.Name} at {running.Contact.Url} reports, "
                + "and it has a member at this node's address. "
            : $"Cluster {running.Cluster:x16} had a leader when this start was first refused, and {running.Name} at "
                + $"{running.Contact.Url} still runs in it. ")
        + (isForced ? "Forcing " : "Starting from a backup ")
        + "would make this node a second cluster. To rejoin the running one, "
        + (isForced
            ? "start this node without --force-new-cluster. "
            : $"move {UserInputText.Quote(options.RootPath)} away, and start this node with the cluster's "
                + "--initial-cluster and --initial-cluster-state existing. ")
        + $"To replace it, stop all its members and delete {SplitRecord.FileName} in "
        + $"{UserInputText.Quote(options.DataPath)}."
        + (ReplacementClaim.IsWithheld(metadata, options, metadata.Members.Count), options.IsEmbedded) switch
        {
            (true, false) => " Then start this node with --ignore-running-cluster, because its --initial-cluster "
                + "lists them. To run beside them, only add that flag.",
            (false, false) => " To run beside it, add --ignore-running-cluster.",
            (true, true) => " Then list only this node in --initial-cluster.",
            (false, true) => "",
        };

    /// <summary>Starts the monitor's background job. Call this before the node serves requests.</summary>
    public void Start(JobRunner jobs)
    {
        exchange.OnSuspended(context.Gate.Suspend);
        jobs.Start(Job.IdentityWatch, RunAsync);
    }

    /// <summary>
    /// How long a node that may be a wiped first node waits for its members' calls. Nobody can expect it at a random
    /// port, and a node at the default URL is for development.
    /// </summary>
    public static TimeSpan CallWaitOf(ServerOptions options) =>
        options.ListenPeerUrls.All(url => url.Port == 0)
        || (MemberUrl.OwnPeerUrl(options) is { Port: DefaultPeerPort } own && OptionCheck.IsLoopback(own))
            ? TimeSpan.Zero
            : options.FirstNodeWait;

    /// <summary>
    /// Gives the members of a cluster that lists this node the time to dial it. Call this once the peer port listens,
    /// and before the client ports do. It waits in real time, as the peers do.
    /// </summary>
    public Task WaitForCallsAsync(CancellationToken cancel) =>
        Own().MayPause ? Task.Delay(CallWaitOf(context.Options), cancel) : Task.CompletedTask;

    private async Task RunAsync(CancellationToken stop)
    {
        Dictionary<string, int> rounds = [];
        while (true)
        {
            var (refusals, isSuspended, news) = exchange.TakeRefusals();
            SetPaused(_isPaused || CallerOfEmptyStore() is not null); // Before the probes, which can take seconds.
            var contacts = IdentityRule.ContactsOf(Own(), context.Options, metadata, [.. _pausedFor, .. refusals]);
            var all = await IdentityProbe.AskAsync(Own(), contacts, tls, context.Options.ClusterScope, stop)
                .ConfigureAwait(false);
            stop.ThrowIfCancellationRequested();
            var own = Own();
            var verdicts = all.ToLookup(other => IdentityRule.Decide(own, other, all));
            if (TryYield(verdicts))
            {
                return;
            }

            var reported = verdicts[IdentityVerdict.Report];
            Finding[] found = [.. reported.Select(_texts.Split), .. ForeignNodes(refusals, own)];
            rounds = found.DistinctBy(finding => finding.Key)
                .ToDictionary(finding => finding.Key, finding => rounds.GetValueOrDefault(finding.Key) + 1);
            var larger = verdicts[IdentityVerdict.Pause].FirstOrDefault();
            var caller = CallerOfEmptyStore();
            PauseFor(larger);
            SetPaused(_pausedFor.Length > 0 || caller is not null);
            context.Gate.SetRival(all.Any(other => IdentityRule.IsRival(own, other)));
            _findings = (larger, verdicts[IdentityVerdict.WaitForMembers].FirstOrDefault()) switch
            {
                ({ } member, _) => [_texts.Paused(member.Name, member.Contact.Url)],
                _ when caller is not null => [_texts.Paused(caller.Name, caller.Url)],
                (_, { } running) => [_texts.RestoreWaits(running)],
                _ => [.. found.Where(finding => rounds[finding.Key] >= RoundsMin)],
            };
            if (isSuspended)
            {
                exchange.Resume();
            }

            foreach (var successor in reported.Where(other => other.Contact.Claim?.Cluster == other.Cluster))
            {
                exchange.RecordSplit(successor.Cluster);
            }

            await news.WaitAsync(Interval, context.Time, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private OwnIdentity Own()
    {
        var status = context.Status;
        var members = status.Members.Select(member => new ServerMember(
            context.Members.NameOf(member.Node), member.Node, context.Members.PeerUrlOf(member.Node)));
        return new(IdentityPhase.Running, metadata.ClusterId, metadata.Node, _address)
        {
            Process = exchange.Line,
            HasLeader = status.Leader is not null,
            Members = status.Members.Count > 0 ? [.. members] : metadata.Members,
            Voters = [.. status.Members.Where(member => member.IsVoter).Select(member => member.Node)],
            Removed = status.RemovedMembers,
            IsUnused = metadata.Snapshot is not null && status is { LastLogTerm: 0, Members.Count: > 1 },
            IgnoresRunningCluster = context.Options.IgnoresRunningCluster,
            IsFounder = metadata.IsFounder(),
            IsPaused = _pausedFor.Length > 0,
        };
    }

    /// <summary>
    /// A node that has never taken a write pauses for any member that calls it, even one without a leader, as in a
    /// cluster of two. A node with data pauses only for a working cluster, so that a forgotten machine cannot stop it.
    /// </summary>
    private Contact? CallerOfEmptyStore() =>
        exchange.CallingMember is { } caller && Own().MayPause && context.Gate.IsUnwritten ? caller : null;

    /// <summary>Remembers the members of a larger cluster that lists this node, until none of them responds.</summary>
    /// <param name="larger">A member of that cluster; null if none has responded.</param>
    private void PauseFor(Respondent? larger)
    {
        if (larger is null)
        {
            _pausedFor = [];
        }
        else if (larger is { Members: { } members } && _pausedFor.Length == 0)
        {
            _pausedFor = [.. Contact.Of(ContactReason.Caller, members), larger.Contact];
        }
    }

    private void SetPaused(bool isPaused)
    {
        if (isPaused != _isPaused)
        {
            _isPaused = isPaused;
            context.Gate.Suspend(isPaused);
        }
    }

    private IEnumerable<Finding> ForeignNodes(Contact[] refusals, OwnIdentity own)
    {
        var directories = refusals.Where(refusal => refusal.Reason is ContactReason.ForeignDirectory)
            .Select(refusal => _texts.ForeignDirectory(refusal.Name, own.HasLeader));
        var caller = exchange.TakeForeignCaller();
        return caller is { } cluster ? directories.Append(_texts.ForeignCaller(cluster)) : directories;
    }

    private bool TryYield(ILookup<IdentityVerdict, Respondent> verdicts)
    {
        if (verdicts[IdentityVerdict.YieldToSuccessor].FirstOrDefault() is { } successor)
        {
            context.Gate.Close("its cluster was replaced");
            end(RecordReplacement(successor));
            return true;
        }

        if (verdicts[IdentityVerdict.YieldToDuplicate].FirstOrDefault() is { } duplicate)
        {
            context.Gate.Close("it is a copy of a running member");
            end(DuplicateText(metadata, duplicate.Contact.Url));
            return true;
        }

        return false;
    }

    /// <summary>Writes the file that keeps this replaced node from starting again.</summary>
    /// <returns>The message for the operator.</returns>
    private string RecordReplacement(Respondent successor)
    {
        var path = context.Options.DataPath;
        var contact = successor.Contact;
        var message = $"node {metadata.Name} belongs to cluster {metadata.ClusterId:x16}, which was replaced by "
            + $"cluster {successor.Cluster:x16}: a restore or --force-new-cluster at the address of {contact.Name} "
            + $"({contact.Url}). The node serves nothing and keeps its data, which may hold writes that the new "
            + $"cluster lacks. If the replacement was a mistake, stop the new cluster, delete {ReplacedFileName} in "
            + "each former member's directory and start them again. Otherwise add this node to the new cluster: move "
            + $"{UserInputText.Quote(path)} away and start it with --join URL in place of --initial-cluster.";
        try
        {
            DirectoryNote.Save(path, ReplacedFileName, Encoding.UTF8.GetBytes($"{message}\n"));
            return message;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return $"{message} Do not start it again as it is: {ReplacedFileName} could not be written ({e.Message}).";
        }
    }
}
