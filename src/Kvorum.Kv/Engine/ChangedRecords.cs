namespace Kvorum.Kv;

/// <summary>
/// The sessions, leases and alarms that have changed but are not yet staged in the engine. It is used only with an
/// engine that persists records.
/// </summary>
/// <remarks>An item may be listed twice. That is harmless, because staging writes its current state.</remarks>
internal sealed class ChangedRecords
{
    public List<UInt128> Sessions { get; } = [];

    public List<(UInt128 Client, ulong Sequence)> Responses { get; } = [];

    public List<long> Leases { get; } = [];

    public List<(long Lease, byte[] Key)> LeasedKeys { get; } = [];

    public bool HasAlarms { get; set; }

    public void Clear()
    {
        Sessions.Clear();
        Responses.Clear();
        Leases.Clear();
        LeasedKeys.Clear();
        HasAlarms = false;
    }
}
