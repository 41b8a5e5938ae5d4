using Kvorum.Kv;

namespace Kvorum.Server.Settings;

/// <summary>
/// A node's request size limits, derived from its etcd-compatible settings max-request-bytes and max-txn-ops.
/// </summary>
internal sealed record RequestLimits(int RequestBytes, int TxnOperations)
{
    /// <summary>
    /// A request may be at most 1/MemoryDivisor of the process's memory, because its copies must fit in several queues,
    /// each of which gets only a share of that memory.
    /// </summary>
    private const int MemoryDivisor = 24;

    public static RequestLimits Default { get; } = new(KvLimits.ValueBytesMax, Txn.OperationsMax);

    /// <summary>
    /// The size limits for state machine commands. They are never lower than the defaults, because the commands that
    /// the node itself proposes may be as large as the defaults allow.
    /// </summary>
    public CommandLimits Commands { get; } =
        new(Math.Max(RequestBytes, KvLimits.ValueBytesMax), Math.Max(TxnOperations, Txn.OperationsMax));

    /// <summary>
    /// The largest gRPC message that the node reads. As in etcd, it is somewhat above the request size limit, so that a
    /// slightly oversized request is still read and can be refused with a specific error.
    /// </summary>
    public int MessageBytes => Commands.ValueBytes + (512 * 1024);

    /// <summary>The largest JSON message, which is larger than the gRPC limit to allow for base64.</summary>
    public int JsonBytes => MessageBytes / 2 * 3;

    /// <summary>
    /// The maximum total number of fields and list items in a request. It is enough for the largest transaction with
    /// every field set.
    /// </summary>
    public int Fields => 16 * Commands.TxnOperationsTotal;

    /// <summary>
    /// Returns the configured limits, capped at what the storage formats and this process's memory allow.
    /// </summary>
    public static RequestLimits Of(ServerOptions options) => Of(options, options.HeapBytes);

    public static RequestLimits Of(ServerOptions options, long memoryBytes)
    {
        var ceiling = CommandLimits.Ceiling;
        var bytesMax = Math.Clamp(memoryBytes / MemoryDivisor, KvLimits.ValueBytesMax, ceiling.ValueBytes);
        return new(
            (int)Math.Min(options.RequestBytesMax, bytesMax),
            (int)Math.Min(options.TxnOperationsMax, ceiling.TxnOperations));
    }
}
