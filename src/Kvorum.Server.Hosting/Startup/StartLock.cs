using Kvorum.Storage;

namespace Kvorum.Server.Hosting.Startup;

/// <summary>
/// Holds the lock on the data directory while the server is starting, until ownership of the lock passes to the node.
/// </summary>
internal sealed class StartLock(string dataPath) : IDisposable
{
    private IDisposable? _held;

    public bool IsHeld => _held is not null;

    /// <summary>Creates the directory if necessary, and locks it. Does nothing if the lock is already held.</summary>
    /// <exception cref="IOException">The directory is in use.</exception>
    public void Take() => _held ??= DataDirectory.TakeLock(new FileDisk(), dataPath);

    /// <summary>
    /// Returns a dummy lock object that a startup step can pass when it opens the already locked data directory.
    /// Disposing the dummy does not release the real lock. Returns null if the lock is not held.
    /// </summary>
    public IDisposable? Lend() => IsHeld ? new Loan() : null;

    /// <returns>The lock, which the caller now owns; null if it is not held.</returns>
    public IDisposable? HandOver() => Interlocked.Exchange(ref _held, null);

    public void Dispose() => HandOver()?.Dispose();

    private sealed class Loan : IDisposable
    {
        public void Dispose()
        {
        }
    }
}
