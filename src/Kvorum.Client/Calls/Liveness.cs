using System.Diagnostics.CodeAnalysis;

namespace Kvorum.Client;

/// <summary>Tracks whether an endpoint shows signs of life. Thread-safe.</summary>
/// <param name="check">Sends a health check, and returns whether it succeeded.</param>
[SuppressMessage("Design", "CA1001", Justification = "The token source has no timer, and watches may outlive it.")]
internal sealed class Liveness(Func<HealthProbe, Task<bool>> check)
{
    public static readonly TimeSpan CheckTimeout = TimeSpan.FromSeconds(3);

    private readonly Lock _lock = new();
    private readonly Dictionary<HealthProbe, Task<bool>> _checks = [];
    private CancellationTokenSource _abandoned = new();
    private long _signs;
    private int _uploads;

    /// <summary>The number of responses, and parts of large responses, that have arrived.</summary>
    public long Signs => Volatile.Read(ref _signs);

    /// <summary>Fires at the next <see cref="Abandon"/>.</summary>
    public CancellationToken Abandoned => Volatile.Read(ref _abandoned).Token;

    public void OnSign() => Interlocked.Increment(ref _signs);

    public void AddUploads(int count) => Interlocked.Add(ref _uploads, count);

    /// <summary>A large upload excuses silence, because on a thin link other requests wait behind it.</summary>
    /// <param name="signs">An earlier value of <see cref="Signs"/>.</param>
    public bool IsSilentSince(long signs) => Signs == signs && Volatile.Read(ref _uploads) == 0;

    /// <summary>Sends a health check, or joins the one that is under way.</summary>
    public Task<bool> CheckAsync(HealthProbe probe)
    {
        lock (_lock)
        {
            if (_checks.GetValueOrDefault(probe) is not { IsCompleted: false })
            {
                // Calls share the check, so it must not belong to the trace of one of them.
                using var flow = ExecutionContext.SuppressFlow();
                _checks[probe] = Task.Run(() => check(probe)).MayBeAbandoned();
            }

            return _checks[probe];
        }
    }

    /// <summary>Makes the endpoint's present watches resume on another one, if they can.</summary>
    public void Abandon() => _ = Interlocked.Exchange(ref _abandoned, new()).CancelAsync().MayBeAbandoned();
}
