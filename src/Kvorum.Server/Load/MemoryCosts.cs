namespace Kvorum.Server.Load;

/// <summary>The estimated sizes, in bytes, that the memory budget charges for objects.</summary>
internal static class MemoryCosts
{
    /// <summary>The cost of an HTTP/2 connection. Two thirds of it are the web server's buffers for headers.</summary>
    public const int ConnectionBytes = 30 * 1024;

    /// <summary>The additional heap memory of a connection that uses TLS.</summary>
    public const int TlsBytes = 4 * 1024;

    /// <summary>The native memory that the TLS library holds for a connection after heavy traffic.</summary>
    public const int TlsNativeBytes = 64 * 1024;

    /// <summary>
    /// The cost of a request: the web server's state for it, plus a payload of up to <see cref="IncludedBytes"/>.
    /// </summary>
    public const int RequestBytes = 8 * 1024;

    /// <summary>The memory that a request itself occupies while it waits to reserve memory for its response.</summary>
    public const int WaiterBytes = 2 * RequestBytes;

    public const int StreamBytes = 11 * 1024;

    /// <summary>The cost of a lease renewal in flight, including its response until that is sent.</summary>
    public const int RenewalBytes = 1_200;

    /// <summary>The cost of a watcher, excluding its key and range end.</summary>
    public const int WatcherBytes = 640;

    /// <summary>The cost of a row's result object and protobuf message, excluding its key and value.</summary>
    public const int RowBytes = 288;

    /// <summary>The cost of one operation of a transaction: its protobuf message, its command and its result.</summary>
    public const int OperationBytes = 512;

    /// <summary>A body or response up to this size needs no reservation of its own.</summary>
    public const int IncludedBytes = 4 * 1024;

    /// <summary>
    /// A memory reservation of at most this size does not have to wait in the queue behind larger reservations.
    /// </summary>
    public const int SmallPayloadBytes = 64 * 1024;

    /// <summary>The copies of a request body in memory: received, parsed and encoded for the log.</summary>
    public const int BodyCopies = 3;

    /// <summary>
    /// The bytes of memory needed for each byte of a value that is sent as JSON: one for the original byte, and up to
    /// six for its escape sequence.
    /// </summary>
    public const int EscapedCopies = 7;
}
