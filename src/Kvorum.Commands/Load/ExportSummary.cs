namespace Kvorum.Commands.Load;

/// <summary>The result of the first pass over an export, which validates every entry and writes nothing.</summary>
internal sealed class ExportSummary
{
    private long _valueBytes;

    /// <summary>The number of entries to write.</summary>
    public long Keys { get; private set; }

    /// <summary>The total size of the keys and values to write.</summary>
    public long Bytes { get; private set; }

    public long SkippedLeased { get; private set; }

    /// <summary>The number of entries with Consul flags, which Kvorum does not store.</summary>
    public long DroppedFlags { get; private set; }

    public ExportEntry? First { get; private set; }

    public ExportEntry? Largest { get; private set; }

    /// <param name="onEntry">Called for each entry, to report progress or to cancel.</param>
    /// <exception cref="BadExportException">The export cannot be loaded.</exception>
    public static ExportSummary Validate(ExportReader export, LoadOptions options, Action onEntry)
    {
        var summary = new ExportSummary();
        foreach (var entry in export.Read())
        {
            onEntry();
            summary.Add(options.Apply(entry));
        }

        if (export.Format is ExportFormat.Etcd && summary is { Keys: > 0, _valueBytes: 0 } && !options.AllowsEmpty)
        {
            throw new BadExportException(
                "no key has a value, as after 'etcdctl get --keys-only'. Pass --allow-empty to write empty values.");
        }

        return summary;
    }

    private void Add(ExportEntry? entry)
    {
        if (entry is null)
        {
            SkippedLeased++;
            return;
        }

        First ??= entry;
        if (entry.Scope != First.Scope)
        {
            throw entry.Error("expected the keys of one Consul namespace, found a second. Export each separately.");
        }

        if (Largest is null || entry.Size > Largest.Size)
        {
            Largest = entry;
        }

        Keys++;
        Bytes += entry.Size;
        _valueBytes += entry.Value.Length;
        DroppedFlags += entry.HasFlags ? 1 : 0;
    }
}
