using System.Runtime.ExceptionServices;

namespace Kvorum.Server;

/// <summary>Runs the steps of a stop, so that one that fails keeps no port or file open.</summary>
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
