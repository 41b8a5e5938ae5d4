using Kvorum.Kv;

namespace Kvorum.Server;

/// <summary>The limits that follow from etcd's max-request-bytes and max-txn-ops on one node.</summary>
internal sealed record RequestLimits(int RequestBytes, int TxnOperations)
{
    /// <summary>A request and its copies must fit the queues, each of which has a share of the memory.</summary>
    private const int MemoryDivisor = 24;

    public static RequestLimits Default { get; } = new(KvLimits.ValueBytesMax, Txn.OperationsMax);

    /// <summary>Never below the default, which the node's own commands need.</summary>
    public CommandLimits Commands { get; } =
        new(Math.Max(RequestBytes, KvLimits.ValueBytesMax), Math.Max(TxnOperations, Txn.OperationsMax));

    /// <summary>The largest gRPC message read. As in etcd, a slightly oversized request gets its own error.</summary>
    public int MessageBytes => Commands.ValueBytes + (512 * 1024);

    /// <summary>The same as JSON: base64 makes it a third longer.</summary>
    public int JsonBytes => MessageBytes / 2 * 3;

    /// <summary>Fields and list items of a request: enough for the largest transaction with every field set.</summary>
    public int Fields => 16 * Commands.TxnOperationsTotal;

    /// <summary>Reduces the options to what the formats and this process's memory allow.</summary>
    public static RequestLimits Of(ServerOptions options) =>
        Of(options, GC.GetGCMemoryInfo().TotalAvailableMemoryBytes);

    public static RequestLimits Of(ServerOptions options, long memoryBytes)
    {
        var ceiling = CommandLimits.Ceiling;
        var bytesMax = Math.Clamp(memoryBytes / MemoryDivisor, KvLimits.ValueBytesMax, ceiling.ValueBytes);
        return new(
            (int)Math.Min(options.RequestBytesMax, bytesMax),
            (int)Math.Min(options.TxnOperationsMax, ceiling.TxnOperations));
    }
}
