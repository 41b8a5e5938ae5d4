using System.Collections.Concurrent;
using System.Security.Cryptography;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Jobs;

namespace Kvorum.Server.Requests;

/// <summary>
/// Notifies idle streams when users, roles or tokens change. Changes are detected by polling. The resulting delay is
/// acceptable, because active streams check their permissions before each response anyway. Polling also turns a burst
/// of logins into a single notification.
/// </summary>
internal sealed class AuthMonitor(RequestGate gate, TimeProvider time)
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// The slower polling interval while there is no root user. Authentication is then off, so there is nothing to
    /// revoke.
    /// </summary>
    private static readonly TimeSpan IntervalWithoutRoot = TimeSpan.FromMilliseconds(500);

    private readonly ConcurrentDictionary<Subscription, Action> _subscribers = new();

    /// <param name="changed">
    /// Called after each change; must not block. It may run once more after the subscription is disposed.
    /// </param>
    public IDisposable Subscribe(Action changed)
    {
        var subscription = new Subscription(this);
        _subscribers[subscription] = changed;
        return subscription;
    }

    public async Task RunAsync(JobRunner jobs, CancellationToken stop)
    {
        var seen = AuthState.Empty;
        var proposal = Task.CompletedTask;
        while (!stop.IsCancellationRequested)
        {
            var state = gate.Auth;
            if (state != seen)
            {
                seen = state;
                if (state.IsEnabled)
                {
                    gate.OnAuthEnabled();
                }

                gate.Tokens.ClearCache();
                foreach (var (_, changed) in _subscribers)
                {
                    changed();
                }
            }

            gate.Tenants.Tick();
            var hasRoot = state.FindUser("root") is not null;
            if (state.MemberSecret == 0 && proposal.IsCompleted && hasRoot && gate.Status.Role is NodeRole.Leader)
            {
                proposal = jobs.RunOnceAsync(Job.MemberSecret, CreateMemberSecretAsync);
            }

            await Task.Delay(hasRoot ? Interval : IntervalWithoutRoot, time, stop)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>
    /// Generates the secret for the tokens with which cluster members authenticate, and proposes it through Raft. This
    /// is not done as part of enabling authentication, because in an imported store authentication may be enabled
    /// already.
    /// </summary>
    private async Task CreateMemberSecretAsync()
    {
        try
        {
            var secret = BitConverter.ToUInt128(RandomNumberGenerator.GetBytes(16));
            var change = new TokenChange(TokenAction.SetMemberSecret, secret)
            {
                Identity = gate.Auth.IsEnabled ? AuthIdentity.Trusted : null,
            };
            await gate.InspectedNode.ProposeAsync(change, gate.Timeout, default).ConfigureAwait(false);
        }
        catch (KvorumException)
        {
            // The next poll tries again.
        }
    }

    private sealed class Subscription(AuthMonitor monitor) : IDisposable
    {
        public void Dispose() => monitor._subscribers.TryRemove(this, out _);
    }
}
