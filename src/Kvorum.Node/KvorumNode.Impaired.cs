using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>
/// Relays lease renewals from a lagging or impaired follower to the leader, which applies them and sends back the
/// result.
/// </summary>
internal sealed partial class KvorumNode
{
    private readonly ImpairmentDetector _detector;
    private readonly RenewalRelay _relay;

    private void OnRenewalFrame(ulong peer, RenewalFrame frame)
    {
        if (frame.Command is not { } renewal)
        {
            _relay.OnResponse(frame);
            return;
        }

        // No response is sent on failure. The follower retries until its caller's deadline.
        var timeout = TimeSpan.FromTicks(_options.TickInterval.Ticks * _detector.LimitTicks);
        var applied = _status.Current.Role is NodeRole.Leader ? TrySubmit(renewal, timeout) : null;
        _ = applied?.ContinueWith(
            done => _transport.Send(peer, new RenewalFrame(frame.RequestId, null, done.Result).Encode()),
            CancellationToken.None,
            TaskContinuationOptions.OnlyOnRanToCompletion | TaskContinuationOptions.ExecuteSynchronously,
            TaskScheduler.Default);
    }

    private Task<CommandResult>? TrySubmit(Command command, TimeSpan timeout)
    {
        try
        {
            var pending = _proposals.Submit(command, _deadlines.TickOf(timeout));
            _replicaWorker.Wake();
            return pending.Task;
        }
        catch (KvorumException)
        {
            return null;
        }
    }
}
