using System.Diagnostics;
using Kvorum.Kv;
using Kvorum.Node;

namespace Kvorum.Server.Tracing;

/// <summary>
/// Creates a span for each stage of one write, as children of the current span. The spans are created afterwards from
/// the node's timestamps, so that no tracing listener runs on a replica's thread.
/// </summary>
internal sealed class WriteSpans(ProposalTimeline? shared)
{
    private static readonly TimeProvider Time = TimeProvider.System;

    private readonly DateTimeOffset _start = Time.GetUtcNow();
    private readonly long _startedAt = Time.GetTimestamp();
    private readonly ProposalTimeline _timeline = shared ?? new(Time);

    /// <summary>Proposes a command, with spans if it belongs to a request that this node is recording.</summary>
    /// <param name="timeline">Receives the write's timestamps, whether or not spans are created.</param>
    public static Task<CommandResult> ProposeAsync(
        INode node, Command command, TimeSpan timeout, CancellationToken cancel, ProposalTimeline? timeline = null,
        WriteCost? cost = null) =>
        Spans.IsOn && Activity.Current is { IsAllDataRequested: true } current && current.Source == Spans.Source
            ? new WriteSpans(timeline).RunAsync(node, command, cost, timeout, cancel)
            : node.ProposeAsync(command, cost, timeline, timeout, cancel);

    private async Task<CommandResult> RunAsync(
        INode node, Command command, WriteCost? cost, TimeSpan timeout, CancellationToken cancel)
    {
        CommandResult result;
        try
        {
            result = await node.ProposeAsync(command, cost, _timeline, timeout, cancel).ConfigureAwait(false);
        }
        catch (Exception e)
        {
            AddQueueAndReplication(node.Status, e.GetType().FullName);
            throw;
        }

        AddQueueAndReplication(node.Status, errorType: null);
        using var apply = Start("apply", _timeline.CommittedAt, _timeline.AppliedAt);
        apply?.SetTag("kvorum.revision", result.Revision).SetTag("kvorum.result", result.Status.ToString());
        return result;
    }

    /// <summary>
    /// Adds the "queue" and "replicate" spans, which cover the write up to its commit. If the write failed, the error
    /// is recorded on the span of the last stage that it reached.
    /// </summary>
    private void AddQueueAndReplication(NodeStatus status, string? errorType)
    {
        var proposedAt = _timeline.ProposedAt;
        var now = Time.GetTimestamp();
        if (proposedAt != 0)
        {
            Start("queue", _startedAt, proposedAt)?.Stop();
        }

        using var last = proposedAt == 0
            ? Start("queue", _startedAt, now)
            : Start("replicate", proposedAt, errorType is null ? _timeline.CommittedAt : now);
        if (last is null)
        {
            return;
        }

        if (errorType is not null)
        {
            last.Fail(errorType);
        }

        if (_timeline.PlacedAt != 0)
        {
            last.SetTag("kvorum.raft.term", (long)_timeline.Term).SetTag("kvorum.raft.index", (long)_timeline.Index);
        }

        if (_timeline.ForwardedTo is { } leader)
        {
            var placedAt = _timeline.PlacedAt != 0 ? _timeline.PlacedAt : now;
            Start("forward", proposedAt, placedAt)?.SetTag("kvorum.peer", NameOf(leader, status)).Stop();
        }

        Start("sync", _timeline.AppendedAt, _timeline.SyncedAt)?.Stop();
        foreach (var (follower, at) in _timeline.Acknowledgements)
        {
            Start("append", _timeline.AppendedAt, at)?.SetTag("kvorum.peer", NameOf(follower, status)).Stop();
        }
    }

    /// <returns>The span of a stage between two timestamps; null if the stage was not completed.</returns>
    private Activity? Start(string name, long from, long to) => from == 0 || to == 0
        ? null
        : Spans.Source.StartActivity(name, ActivityKind.Internal, default(ActivityContext), startTime: TimeOf(from))
            ?.SetEndTime(TimeOf(to).UtcDateTime);

    private DateTimeOffset TimeOf(long timestamp) => _start + Time.GetElapsedTime(_startedAt, timestamp);

    private static string NameOf(ulong node, NodeStatus status) =>
        status.Members.FirstOrDefault(member => member.Node == node).Address is { Name: [_, ..] name }
            ? name
            : $"{node:x}";
}
