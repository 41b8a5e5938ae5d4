namespace Kvorum.Harness.Bench;

/// <summary>Where the load goes: nodes in this process, or a running cluster.</summary>
internal abstract class LoadTarget
{
    /// <summary>Size of every key, in bytes.</summary>
    public const int KeyBytes = 16;

    private readonly byte[] _keys;

    /// <summary>Lays out all keys once, so that choosing one costs and allocates nothing.</summary>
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

    /// <summary>Syncs of the log so far, and how long they took together; null when the target cannot tell.</summary>
    public virtual (long Count, TimeSpan Total)? Syncs => null;

    /// <summary>Before each measurement.</summary>
    public virtual void Prepare()
    {
    }

    /// <summary>Starts callers; each calls until <paramref name="stage"/> has nothing more for it.</summary>
    /// <returns>Ends with the last caller; and what each of them counts.</returns>
    public abstract (Task Ended, IReadOnlyList<Tally> Tallies) Start(BenchSettings settings, int clients, Stage stage);

    protected ReadOnlyMemory<byte> Key(int number) => _keys.AsMemory(number * KeyBytes, KeyBytes);
}
