namespace Kvorum.Kv;

/// <summary>
/// Size limits for the commands that a node proposes. Members may be configured with different limits, because every
/// member applies any command that is within <see cref="Ceiling"/>. Limits above <see cref="Default"/> require the
/// cluster version <see cref="ClusterVersion.Migration"/>.
/// </summary>
/// <param name="ValueBytes">The largest value.</param>
/// <param name="TxnOperations">
/// The maximum number of operations per branch; see <see cref="Txn.OperationsMax"/>.
/// </param>
internal sealed record CommandLimits(int ValueBytes, int TxnOperations)
{
    /// <summary>An operation takes at most this many more bytes in the log than in a request.</summary>
    private const int OperationBytes = 64;

    public static CommandLimits Default { get; } = new(KvLimits.ValueBytesMax, Txn.OperationsMax);

    /// <summary>The highest limits that the formats support: values of 32 MiB and 65,535 operations.</summary>
    public static CommandLimits Ceiling { get; } = new(32 << 20, ushort.MaxValue);

    /// <summary>
    /// The maximum number of operations and compares over all nesting levels. It is at least enough for a full list of
    /// compares and two full branches.
    /// </summary>
    public int TxnOperationsTotal => Math.Max(Txn.OperationsTotalMax, 3 * TxnOperations);

    /// <summary>The largest encoded command.</summary>
    public int CommandBytes => KvLimits.CommandBytesMax + (ValueBytes - KvLimits.ValueBytesMax)
        + (3 * OperationBytes * (TxnOperations - Txn.OperationsMax));
}
