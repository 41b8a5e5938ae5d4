namespace Kvorum.Node;

/// <summary>
/// Why a running node cannot keep up with its cluster. Each state clears automatically once its cause is gone.
/// </summary>
public enum Impairment
{
    None = 0,

    /// <summary>The disk has no space for more log entries.</summary>
    DiskFull = 1,

    /// <summary>An fsync of the write-ahead log is hanging.</summary>
    DiskHung = 2,

    /// <summary>Entries that the leader committed long ago have not arrived.</summary>
    FarBehind = 3,

    /// <summary>Committed entries have arrived, but have been waiting a long time to be applied.</summary>
    ApplyStalled = 4,
}
