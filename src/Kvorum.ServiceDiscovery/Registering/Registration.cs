namespace Kvorum.Client;

/// <summary>Lists an instance under one name whenever it is healthy.</summary>
internal sealed class Registration(
    Registry registry, RegistrationSettings settings, LeasedEntry entry, HealthGate health)
{
    /// <summary>How long to keep serving after <see cref="RunAsync"/> has ended.</summary>
    public TimeSpan DrainTime => entry.WasWritten ? settings.DrainTime : TimeSpan.Zero;

    /// <summary>Runs until the token fires, and then withdraws the entry. The task never fails.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        BackgroundCalls.Begin();
        try
        {
            try
            {
                await FollowHealthAsync(stop).ConfigureAwait(false);
            }
            finally
            {
                await (stop.IsCancellationRequested ? entry.WithdrawAtStopAsync() : entry.WithdrawAsync("of an error"))
                    .ConfigureAwait(false);
            }
        }
        catch (Exception e) when (stop.IsCancellationRequested
            && e is OperationCanceledException or ObjectDisposedException)
        {
            // The host is stopping, or was disposed without that.
        }
        catch (Exception e)
        {
            registry.Logger.RegistrationEnded(e, entry.Key);
        }
    }

    private async Task FollowHealthAsync(CancellationToken stop)
    {
        var problem = await health.FindProblemAsync(stop).ConfigureAwait(false);
        var reason = "the server has started";
        while (true)
        {
            if (problem is not null)
            {
                registry.Logger.Unhealthy(settings.Name, problem);
                await health.WaitUntilAsync(isHealthy: true, stop).ConfigureAwait(false);
                reason = "its health checks pass";
            }

            problem = await ListWhileHealthyAsync(reason, stop).ConfigureAwait(false);
        }
    }

    /// <returns>The health problem that ended the listing.</returns>
    private async Task<string?> ListWhileHealthyAsync(string reason, CancellationToken stop)
    {
        using var listed = CancellationTokenSource.CreateLinkedTokenSource(stop);
        var keeping = entry.KeepAsync(reason, listed.Token);
        var checking = health.WaitUntilAsync(isHealthy: false, listed.Token);
        var first = await Task.WhenAny(keeping, checking).ConfigureAwait(false);
        await listed.CancelAsync().ConfigureAwait(false);
        await Task.WhenAll(keeping, checking).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        await first.ConfigureAwait(false); // Throws unless a health check has ended the listing.
        var problem = await checking.ConfigureAwait(false);
        await entry.WithdrawAsync(problem ?? "its health checks fail").ConfigureAwait(false);
        return problem;
    }
}
