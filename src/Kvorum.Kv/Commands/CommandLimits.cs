namespace Kvorum.Kv;

/// <summary>
/// How large a command a node proposes. Members may differ in it, because each applies whatever fits
/// <see cref="Ceiling"/>. Anything above <see cref="Default"/> needs <see cref="ClusterVersion.Migration"/>.
/// </summary>
/// <param name="ValueBytes">The largest value.</param>
/// <param name="TxnOperations">As <see cref="Txn.OperationsMax"/>.</param>
public sealed record CommandLimits(int ValueBytes, int TxnOperations)
{
    /// <summary>An operation takes at most this many more bytes in the log than in a request.</summary>
    private const int OperationBytes = 64;

    public static CommandLimits Default { get; } = new(KvLimits.ValueBytesMax, Txn.OperationsMax);

    /// <summary>What the formats hold: values of 32 MiB and 65,535 operations.</summary>
    public static CommandLimits Ceiling { get; } = new(32 << 20, ushort.MaxValue);

    /// <summary>As <see cref="Txn.OperationsTotalMax"/>; enough for full compares and branches.</summary>
    public int TxnOperationsTotal => Math.Max(Txn.OperationsTotalMax, 3 * TxnOperations);

    /// <summary>The largest encoded command.</summary>
    public int CommandBytes => KvLimits.CommandBytesMax + (ValueBytes - KvLimits.ValueBytesMax)
        + (3 * OperationBytes * (TxnOperations - Txn.OperationsMax));
}
