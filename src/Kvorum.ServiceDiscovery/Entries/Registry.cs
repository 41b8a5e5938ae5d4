using Microsoft.Extensions.Logging;

namespace Kvorum.Client;

/// <summary>The client, clock and logger that registration and resolution take from the container.</summary>
internal sealed class Registry(ILoggerFactory loggers, KvorumClient? client = null, TimeProvider? time = null)
{
    private static readonly TimeSpan RetryPause = TimeSpan.FromSeconds(1);

    public KvorumClient Client { get; } = client ?? throw new InvalidOperationException(
        "Service discovery needs a KvorumClient in the container. Call AddKvorumClient(endpoints), which is in the "
        + "package Kvorum.Client.AspNetCore, or embed a node.");

    public TimeProvider Time { get; } = time ?? TimeProvider.System;

    public ILogger Logger { get; } = loggers.CreateLogger("Kvorum.ServiceDiscovery");

    /// <summary>
    /// Waits until a second has passed since an attempt began. It adds up to 250 ms of jitter, so that processes which
    /// lost the cluster together do not return together.
    /// </summary>
    public Task PauseAsync(long attemptedAt, CancellationToken cancellationToken)
    {
        var left = RetryPause - Time.GetElapsedTime(attemptedAt);
        var jitter = RetryPause * Random.Shared.NextDouble() / 4;
        return Task.Delay(left > TimeSpan.Zero ? left + jitter : jitter, Time, cancellationToken);
    }
}
