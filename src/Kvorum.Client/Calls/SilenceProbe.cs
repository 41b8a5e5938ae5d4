namespace Kvorum.Client;

/// <summary>
/// Tells a silent node from a slow request, by health checks. A node counts as silent only if another one responds
/// although it was asked later. A slow link or a busy client delays both.
/// </summary>
internal static class SilenceProbe
{
    /// <summary>How long an endpoint may send nothing to a waiting call before it gets a health check.</summary>
    public static readonly TimeSpan Delay = TimeSpan.FromMilliseconds(200);

    /// <summary>How much later the other endpoints get theirs.</summary>
    public static readonly TimeSpan HeadStart = TimeSpan.FromMilliseconds(200);

    /// <summary>
    /// Chooses the endpoint for a request that is sent to only one at a time. That is <paramref name="first"/>, unless
    /// it has never responded and proves silent within half of the timeout. Its replacement must be ready, because
    /// a member that is outside its cluster would serve an outdated backup, or let a write time out.
    /// </summary>
    /// <param name="isGrpc">Which protocol the request uses. The check opens the connection that it needs.</param>
    public static async ValueTask<int> ChooseAsync(
        Endpoint[] endpoints, int first, bool isGrpc, TimeSpan timeout, TimeProvider time,
        CancellationToken cancellationToken)
    {
        first %= endpoints.Length;
        if (endpoints.Length == 1 || endpoints[first].Liveness.Signs > 0)
        {
            return first;
        }

        var probe = isGrpc ? HealthProbe.Grpc : HealthProbe.Http;
        var own = endpoints[first].Liveness.CheckAsync(probe);
        var limit = timeout / 2 < Liveness.CheckTimeout ? timeout / 2 : Liveness.CheckTimeout;
        using var late = new CancellationTokenSource(limit, time);
        using var end = CancellationTokenSource.CreateLinkedTokenSource(late.Token, cancellationToken);
        try
        {
            // Ask the others repeatedly, because none is ready during an election.
            int? other = null;
            for (var headStart = Delay + HeadStart; other is null && IsSilent(); headStart = HeadStart)
            {
                other = await FindOtherAsync(endpoints, first, (probe, HealthProbe.Ready), headStart, time, end.Token)
                    .ConfigureAwait(false);
            }

            return other ?? first;
        }
        catch (OperationCanceledException)
        {
            cancellationToken.ThrowIfCancellationRequested();
            return first;
        }

        bool IsSilent() => !own.IsCompleted && endpoints[first].Liveness.IsSilentSince(0);
    }

    /// <summary>Checks one endpoint, and after its head start all others.</summary>
    /// <returns>The first other endpoint to respond; null if none does while the suspect is silent.</returns>
    public static async Task<int?> FindOtherAsync(
        Endpoint[] endpoints, int suspect, (HealthProbe Suspect, HealthProbe Others) probes, TimeSpan headStart,
        TimeProvider time, CancellationToken cancellationToken)
    {
        var liveness = endpoints[suspect].Liveness;
        var signs = liveness.Signs;
        Task own = liveness.CheckAsync(probes.Suspect);
        await own.WaitAsync(headStart, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellationToken.ThrowIfCancellationRequested();
        var others = Enumerable.Range(0, IsSilent() ? endpoints.Length : 0).Where(index => index != suspect)
            .Select(index => (Index: index, Check: endpoints[index].Liveness.CheckAsync(probes.Others))).ToList();
        while (others.Count > 0)
        {
            var done = await Task.WhenAny([own, .. others.Select(other => other.Check)]).WaitAsync(cancellationToken)
                .ConfigureAwait(false);
            if (!IsSilent())
            {
                break;
            }

            var other = others.Find(one => one.Check == done);
            if (await other.Check.ConfigureAwait(false))
            {
                return other.Index;
            }

            others.Remove(other);
        }

        return null;

        bool IsSilent() => !own.IsCompleted && liveness.IsSilentSince(signs);
    }
}
