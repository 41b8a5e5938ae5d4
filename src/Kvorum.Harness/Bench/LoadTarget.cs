namespace Kvorum.Harness.Bench;

/// <summary>The system under load: in-process nodes or a running cluster.</summary>
internal abstract class LoadTarget
{
    /// <summary>Size of every key, in bytes.</summary>
    public const int KeyBytes = 16;

    private readonly byte[] _keys;

    /// <summary>
    /// Generates all keys in advance, so that choosing one during a measurement is cheap and allocates nothing.
    /// </summary>
    protected LoadTarget(int keys)
    {
        _keys = new byte[keys * KeyBytes];
        for (var i = 0; i < keys; i++)
        {
            var text = _keys.AsSpan(i * KeyBytes, KeyBytes);
            "bench-"u8.CopyTo(text);
            _ = i.TryFormat(text[6..], out _, "D10", null); // 16 bytes hold "bench-" and ten digits.
        }
    }

    /// <summary>The number and total duration of log syncs so far; null if unavailable.</summary>
    public virtual (long Count, TimeSpan Total)? Syncs => null;

    /// <summary>Prepares the target. Called before each measurement.</summary>
    public virtual void Prepare()
    {
    }

    /// <summary>Starts the callers, which run until <paramref name="stage"/> has no more work.</summary>
    /// <returns>A task that completes when all callers have finished, and their statistics.</returns>
    public abstract (Task Ended, IReadOnlyList<Tally> Tallies) Start(
        BenchSettings settings, int clients, LoadControl stage);

    protected ReadOnlyMemory<byte> Key(int number) => _keys.AsMemory(number * KeyBytes, KeyBytes);
}
