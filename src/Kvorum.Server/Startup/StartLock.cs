using Kvorum.Storage;

namespace Kvorum.Server;

/// <summary>Holds the data directory's lock during a start, until the node takes it over.</summary>
internal sealed class StartLock(string dataPath) : IDisposable
{
    private IDisposable? _held;

    public bool IsHeld => _held is not null;

    /// <summary>Creates the directory if necessary, and locks it. Does nothing if the lock is already held.</summary>
    /// <exception cref="IOException">The directory is in use.</exception>
    public void Take() => _held ??= DataDirectory.TakeLock(new FileDisk(), dataPath);

    /// <summary>
    /// Returns a stand-in for the lock, with which a startup step can open the directory; null if the lock is not held.
    /// Disposing the stand-in does not release the lock.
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
