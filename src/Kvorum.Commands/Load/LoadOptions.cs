using Kvorum.Client;
using Kvorum.Commands.Keys;

namespace Kvorum.Commands.Load;

/// <summary>The user's choices: which entries of an export are loaded, and under which keys.</summary>
internal sealed record LoadOptions
{
    public const string Skip = "skip";
    public const string Permanent = "permanent";

    public Bytes StripPrefix { get; init; }

    public Bytes AddPrefix { get; init; }

    /// <summary>
    /// What to do with keys that had a lease: <see cref="Skip"/> omits them, <see cref="Permanent"/> loads them without
    /// expiry, and null refuses a file that contains any.
    /// </summary>
    public string? Leased { get; init; }

    /// <summary>Whether to accept an etcdctl export in which all values are empty, as with --keys-only.</summary>
    public bool AllowsEmpty { get; init; }

    /// <returns>The entry with the key to write, or null if it is skipped.</returns>
    /// <exception cref="BadExportException">The entry cannot be loaded with these options.</exception>
    public ExportEntry? Apply(ExportEntry entry)
    {
        if (entry.IsLeased && Leased is not Permanent)
        {
            return Leased is Skip ? null : throw entry.Error(
                "the key had a lease, which a file cannot carry. Pass '--leased skip' to leave such keys out, or "
                + "'--leased permanent' to load them so that they never expire.");
        }

        if (!entry.Key.Span.StartsWith(StripPrefix.Span))
        {
            throw entry.Error($"expected a key that begins with {ByteText.Short(StripPrefix)} (--strip-prefix).");
        }

        byte[] key = [.. AddPrefix.Span, .. entry.Key.Span[StripPrefix.Length..]];
        if (key.Length == 0 && StripPrefix.Length > 0)
        {
            throw entry.Error("--strip-prefix leaves an empty key. Pass --add-prefix, or remove the entry.");
        }

        if (key.Length is 0 or > Kv.KvLimits.KeyBytesMax)
        {
            throw entry.Error($"expected a key of 1 to {Kv.KvLimits.KeyBytesMax} bytes, found {key.Length}.");
        }

        return entry with { Key = key };
    }
}
