using System.Buffers.Binary;

namespace Kvorum.Kv;

/// <summary>
/// Publishes the <see cref="QuotaState"/>, tracks the usage of prefixes, and persists both in the engine.
/// </summary>
internal sealed class QuotaTable(IEngine engine)
{
    private const int UseBytes = 8 + 8;

    private readonly List<PrefixUse> _dirty = [];
    private volatile QuotaState _state = QuotaState.Empty;

    /// <summary>The current quotas. Thread-safe.</summary>
    public QuotaState State => _state;

    /// <summary>Loads the quotas and usage that the engine has persisted.</summary>
    /// <exception cref="EngineCorruptException">A record is malformed.</exception>
    public void Load()
    {
        List<Quota> quotas = [];
        List<Growth> uses = [];
        engine.ScanRecords(RecordTable.Quotas, (_, content) =>
        {
            quotas.Add((content.Length > UseBytes ? Quota.Decode(content[UseBytes..].ToArray()) : null) ?? Damaged());
            uses.Add(new(
                BinaryPrimitives.ReadInt64LittleEndian(content), BinaryPrimitives.ReadInt64LittleEndian(content[8..])));
        });
        _state = QuotaState.Create(quotas) ?? throw new EngineCorruptException("The engine's quotas are inconsistent.");
        foreach (var (prefix, use) in _state.Prefixes.Zip(uses))
        {
            prefix.Add(use);
        }

        static Quota Damaged() => throw new EngineCorruptException("A quota in the engine is malformed.");
    }

    /// <summary>Installs the quotas of a snapshot, after the engine was cleared.</summary>
    public void Restore(QuotaState state)
    {
        _dirty.Clear();
        _dirty.AddRange(state.Prefixes);
        foreach (var user in state.Users)
        {
            Stage(user, default);
        }

        _state = state;
    }

    /// <summary>Sets or removes a quota. For a new prefix, it scans the keys once to measure their usage.</summary>
    public void Set(Quota quota)
    {
        StageUse();
        var use = default(Growth);
        if (quota is PrefixQuota storage)
        {
            use = _state.FindExactly(storage.Prefix.Span) is { } old ? new Growth(old.Bytes, old.Keys)
                : quota.HasLimit ? Measure(storage.Prefix.Span)
                : default;
            _state = _state.With(new PrefixUse(storage, use.Bytes, use.Keys));
        }
        else
        {
            _state = _state.With((UserQuota)quota);
        }

        Stage(quota, use);
    }

    /// <param name="use">
    /// The quota with the longest prefix of the changed key, from <see cref="QuotaState.Find"/>.
    /// </param>
    public void Count(PrefixUse? use, Growth growth)
    {
        for (; use is not null && growth != default; use = use.Parent)
        {
            use.Add(growth);
            if (!use.IsDirty)
            {
                use.IsDirty = true;
                _dirty.Add(use);
            }
        }
    }

    /// <summary>
    /// Writes the changed usage counters to the engine's pending changes. Call it before the engine publishes those
    /// changes, so that the stored usage always matches the stored rows.
    /// </summary>
    public void StageUse()
    {
        foreach (var use in _dirty)
        {
            use.IsDirty = false;
            if (engine.KeepsRecords)
            {
                Stage(use.Quota, new Growth(use.Bytes, use.Keys));
            }
        }

        _dirty.Clear();
    }

    private Growth Measure(ReadOnlySpan<byte> prefix)
    {
        var sum = default(Sum);
        engine.ScanNewest(Ranges.Of(prefix, Ranges.EndOfPrefix(prefix)), ref sum);
        return sum.Total;
    }

    private void Stage(Quota quota, Growth use)
    {
        if (!quota.HasLimit)
        {
            engine.DeleteRecord(RecordTable.Quotas, quota.Id);
            return;
        }

        byte[] content = [.. new byte[UseBytes], .. quota.Encode()];
        BinaryPrimitives.WriteInt64LittleEndian(content, use.Bytes);
        BinaryPrimitives.WriteInt64LittleEndian(content.AsSpan(8), use.Keys);
        engine.PutRecord(RecordTable.Quotas, quota.Id, content);
    }

    private struct Sum : IRowVisitor
    {
        public Growth Total;

        public bool Visit(in Row row)
        {
            Total += row.Header.IsTombstone ? default : Growth.Of(row.Key.Length, null, row.ValueLength);
            return true;
        }
    }
}
