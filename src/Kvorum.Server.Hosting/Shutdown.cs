using System.Runtime.ExceptionServices;

namespace Kvorum.Server.Hosting;

/// <summary>
/// Runs all shutdown steps even if one fails, so that no port or file stays open, and keeps the first exception.
/// </summary>
internal sealed class Shutdown
{
    private ExceptionDispatchInfo? _firstFailure;

    public void Run(Action step)
    {
        try
        {
            step();
        }
        catch (Exception error)
        {
            _firstFailure ??= ExceptionDispatchInfo.Capture(error);
        }
    }

    public async Task RunAsync(Func<Task> step)
    {
        try
        {
            await step().ConfigureAwait(false);
        }
        catch (Exception error)
        {
            _firstFailure ??= ExceptionDispatchInfo.Capture(error);
        }
    }

    public void ThrowIfFailed() => _firstFailure?.Throw();
}
