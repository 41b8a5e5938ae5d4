using Kvorum.Node;
using Kvorum.Server.Requests;
using Kvorum.Server.Settings;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Cluster;

/// <summary>Detects that this node is no longer a member, from its log or from its peers' refusals.</summary>
internal sealed class RemovalDetector(
    IServerKvorum node, ServerOptions options, Func<IReadOnlyList<string>> rejectingPeers, ILogger logger,
    TimeProvider time)
{
    /// <summary>
    /// Part of the message that a removed node prints. Parent processes of every release look for this text in a node's
    /// output to detect its removal.
    /// </summary>
    public const string RemovedText = "was removed from cluster";

    /// <summary>
    /// How long a node keeps running after its log records its removal, so that the other members can learn of the
    /// change.
    /// </summary>
    private static readonly TimeSpan RemovedFor = TimeSpan.FromSeconds(1);

    /// <summary>
    /// How long peers must reject this node before it considers itself removed. The delay is needed because a peer may
    /// not yet know of a newly added node.
    /// </summary>
    private static readonly TimeSpan DisownedFor = TimeSpan.FromSeconds(3);

    private readonly TaskCompletionSource<string> _removed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long? _removedSince;
    private long? _disownedSince;

    /// <summary>Completes with an explanation when this node is no longer a member.</summary>
    public Task<string> Removed => _removed.Task;

    /// <summary>
    /// Stops serving as soon as a peer reports this node's removal, before this node can elect a leader together with
    /// other former members.
    /// </summary>
    public async Task FollowAsync(Task<string> removal, RequestGate gate, CancellationToken stop)
    {
        var peer = await removal.WaitAsync(stop).ConfigureAwait(false);
        gate.Close("it was removed from its cluster");
        End(RemovalText($"reported by {peer}"));
    }

    public void End(string message)
    {
        logger.WasRemoved(message);
        _removed.TrySetResult(message);
    }

    public void Check()
    {
        var now = time.GetTimestamp();
        _removedSince = node.Status.IsRemoved ? _removedSince ?? now : null;
        var disowning = rejectingPeers();
        _disownedSince = disowning.Count > 0 ? _disownedSince ?? now : null;
        if (_removedSince is { } removed && time.GetElapsedTime(removed, now) >= RemovedFor)
        {
            End(RemovalText("recorded in its log"));
        }
        else if (_disownedSince is { } disowned && time.GetElapsedTime(disowned, now) >= DisownedFor)
        {
            End(RemovalText($"reported by {string.Join(", ", disowning)}"));
        }
    }

    private string RemovalText(string source) =>
        $"node {options.Name} {RemovedText} {node.Status.ClusterId:x16} ({source}). "
        + (options.JoinsAutomatically
            ? "With --auto-join, its next start deletes its data and joins as a new member."
            : $"To add it again as a new member, move {options.RootPath} away and start it with --join URL.");
}
