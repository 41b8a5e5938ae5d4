namespace Kvorum.Kv;

/// <summary>
/// What changed beside the rows and is not staged yet, as its tables note it. An engine that keeps nothing needs no
/// notes.
/// </summary>
/// <remarks>Something may be noted twice: what counts is how it is when it is staged.</remarks>
internal sealed class ChangedRecords
{
    public List<UInt128> Sessions { get; } = [];

    public List<(UInt128 Client, ulong Sequence)> Answers { get; } = [];

    public List<long> Leases { get; } = [];

    public List<(long Lease, byte[] Key)> LeasedKeys { get; } = [];

    public bool HasAlarms { get; set; }

    public void Clear()
    {
        Sessions.Clear();
        Answers.Clear();
        Leases.Clear();
        LeasedKeys.Clear();
        HasAlarms = false;
    }
}
