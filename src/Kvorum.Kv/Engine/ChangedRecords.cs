namespace Kvorum.Kv;

/// <summary>
/// The sessions, leases and alarms that have changed but have not yet been written to the storage engine. Used only
/// with an engine that stores these records on disk.
/// </summary>
/// <remarks>
/// An item may be listed twice. That is harmless, because each write stores the item's current state.
/// </remarks>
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
