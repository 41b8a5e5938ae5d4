using Kvorum.Kv;
using Kvorum.Node;

namespace Kvorum.Server.Requests;

/// <summary>
/// Detects that large writes sent through this follower get no response although the leader has not changed. This
/// happens, for example, when a network link drops full-sized packets. A failure rate would not reveal the problem:
/// each such write takes seconds to fail, so there are few failures. Thread-safe.
/// </summary>
/// <param name="waitMin">
/// Writes that fail sooner are ignored, because they indicate a short client timeout or an election.
/// </param>
internal sealed class LostWrites(Func<NodeStatus> status, TimeSpan waitMin, TimeProvider time)
{
    /// <summary>The smallest write to track. Smaller ones fit in one packet on any link.</summary>
    public const int BytesMin = 1_024;

    public static readonly TimeSpan RememberedFor = TimeSpan.FromMinutes(2);

    private readonly Lock _lock = new();
    private Losses? _losses;

    /// <summary>
    /// The size in bytes at which writes have repeatedly got no response, with no such write succeeding since. Null if
    /// there is no such size.
    /// </summary>
    public int? FailingBytes
    {
        get
        {
            lock (_lock)
            {
                return LossesIn(status().Term) is { IsRepeated: true } losses ? losses.Bytes : null;
            }
        }
    }

    /// <returns>The outcome of <paramref name="proposal"/>.</returns>
    public Task<CommandResult> TrackAsync(Command command, Task<CommandResult> proposal) =>
        status() is { Role: NodeRole.Follower, Leader: not null } start && !proposal.IsCompleted
        && CommandCodec.Size(command) is >= BytesMin and var bytes
            ? FollowAsync(proposal, start, bytes)
            : proposal;

    private async Task<CommandResult> FollowAsync(Task<CommandResult> proposal, NodeStatus start, int bytes)
    {
        var startedAt = time.GetTimestamp();
        try
        {
            var result = await proposal.ConfigureAwait(false);
            lock (_lock)
            {
                _losses = _losses?.Bytes <= bytes ? null : _losses;
            }

            return result;
        }
        catch (Exception e) when (
            e is OutcomeUnknownException or OperationCanceledException && time.GetElapsedTime(startedAt) >= waitMin)
        {
            // Count the write as lost only if this node is keeping up with applying its log. Otherwise the likely cause
            // is a stall, not a message lost on the way to the leader.
            var now = status();
            if (now.AppliedIndex >= now.LastLogIndex || now.AppliedIndex > start.LastLogIndex)
            {
                Add(start.Term, bytes, startedAt);
            }

            throw;
        }
    }

    /// <summary>
    /// Records a write that got no response. Writes that overlap in time count as one failure, because a single outage
    /// would fail them all.
    /// </summary>
    private void Add(ulong term, int bytes, long startedAt)
    {
        lock (_lock)
        {
            _losses = LossesIn(term) switch
            {
                null => new Losses(term, bytes, time.GetTimestamp(), IsRepeated: false),
                var earlier when startedAt < earlier.LastAt => earlier,
                var earlier => new Losses(term, Math.Min(bytes, earlier.Bytes), time.GetTimestamp(), IsRepeated: true),
            };
        }
    }

    private Losses? LossesIn(ulong term) =>
        _losses is { } losses && losses.Term == term && time.GetElapsedTime(losses.LastAt) < RememberedFor
            ? losses
            : null;

    private sealed record Losses(ulong Term, int Bytes, long LastAt, bool IsRepeated);
}
