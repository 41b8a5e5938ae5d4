using Kvorum.Node;
using Kvorum.Raft;

namespace Kvorum.Simulator;

/// <summary>The outcome of an administrative request, as the operator sees it.</summary>
internal enum OperatorOutcome
{
    Done,
    Refused,
    Unknown,
}

/// <summary>
/// Simulates operators who request membership changes and leadership transfers. A refusal is a normal outcome, and a
/// request with an unknown outcome may still take effect.
/// </summary>
internal sealed class Operators(SimWorld world, SimNode[] nodes, CoverageCounters coverage)
{
    /// <summary>The delay before an operator retries, in microseconds.</summary>
    public const long RetryDelay = 500_000;

    private const long PollInterval = 50_000;

    /// <summary>How long a request with an unknown outcome may still take effect, in microseconds.</summary>
    private const long DoubtFor = 12_000_000;

    private static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(2);

    private long _doubtUntil;

    /// <summary>The number of membership requests that are waiting for a response.</summary>
    public int Waiting { get; private set; }

    /// <summary>Whether no membership request is pending or can still take effect.</summary>
    public bool AreQuiet => Waiting == 0 && world.Now >= _doubtUntil;

    /// <summary>Requests a membership change from a node, and calls back shortly after the response.</summary>
    public void Change(SimNode asked, MemberChange change, string name, Action<OperatorOutcome> then)
    {
        if (asked.Process is not { IsOpen: true } process)
        {
            world.At(world.Now + RetryDelay, () => then(OperatorOutcome.Refused));
            return;
        }

        coverage.ReachIf(Waiting > 0, "members.two.operators.at.once");
        coverage.ReachIf(IsDeposed(process), "members.change.asked.of.deposed.leader");
        Waiting++;
        Ask(
            process, () => process.Kvorum.ChangeMembersAsync(change, false, RequestTimeout, CancellationToken.None),
            name,
            response =>
            {
                Waiting--;
                if (response is OperatorOutcome.Unknown)
                {
                    _doubtUntil = world.Now + DoubtFor;
                }

                world.At(world.Now + RetryDelay, () => then(response));
            });
    }

    /// <summary>Requests a leadership transfer.</summary>
    public void Transfer(SimProcess asked, ulong? to, string name, Action then) => Ask(
        asked, () => asked.Kvorum.TransferLeadershipAsync(to, RequestTimeout, CancellationToken.None), name,
        _ => then());

    /// <summary>Whether the process considers itself leader although another node leads a later term.</summary>
    public bool IsDeposed(SimProcess process) =>
        process.Raft is { Role: Role.Leader, Term: var term }
        && nodes.Any(node => node.Process?.Raft is { Role: Role.Leader } other && other.Term > term);

    private void Ask(SimProcess process, Func<Task> call, string name, Action<OperatorOutcome> then)
    {
        Task task;
        try
        {
            task = call();
        }
        catch (KvorumException e)
        {
            task = Task.FromException(e);
        }

        Poll(process, task, name, then);
        process.AfterWork();
    }

    /// <summary>Polls a task until it completes, because the single-threaded simulation cannot await it.</summary>
    private void Poll(SimProcess process, Task task, string name, Action<OperatorOutcome> then)
    {
        if (!task.IsCompleted && process.IsAlive)
        {
            world.At(world.Now + PollInterval, () => Poll(process, task, name, then));
            return;
        }

        var response = OperatorOutcome.Unknown;
        if (task.IsCompletedSuccessfully)
        {
            response = OperatorOutcome.Done;
        }
        else if (task.Exception?.InnerException is KvorumException expected)
        {
            response = expected.IsSafeToRetry ? OperatorOutcome.Refused : OperatorOutcome.Unknown;
            world.TraceText($"{name} asked of node {process.NodeSlot}: {expected.Message}");
        }
        else if (task.IsCompleted)
        {
            process.Node.Unexpected(task.Exception);
        }

        world.Injected.Add($"member.{name}.{(response switch
        {
            OperatorOutcome.Done => "done",
            OperatorOutcome.Refused => "refused",
            _ => "unknown",
        })}");
        then(response);
    }
}
