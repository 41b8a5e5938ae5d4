namespace Kvorum.Node;

/// <summary>
/// The size to which compaction must shrink the data so that the waiting writes fit. The writes set it, and the
/// replica takes it. Thread-safe.
/// </summary>
internal sealed class TrimRequest
{
    private readonly Lock _lock = new();
    private long _dataBytes = long.MaxValue;

    /// <summary>Asks for a size. The smallest request since the last <see cref="Take"/> applies.</summary>
    public void Ask(long dataBytes)
    {
        lock (_lock)
        {
            _dataBytes = Math.Min(_dataBytes, dataBytes);
        }
    }

    public void Cancel() => Take();

    /// <summary>Returns the requested size, or <see cref="long.MaxValue"/> if there is none, and resets it.</summary>
    public long Take()
    {
        lock (_lock)
        {
            var bytes = _dataBytes;
            _dataBytes = long.MaxValue;
            return bytes;
        }
    }
}
