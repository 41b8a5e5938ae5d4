using Microsoft.AspNetCore.Connections;

namespace Kvorum.Server.Load;

/// <summary>
/// A client connection and its owner, the user who last authenticated on it. The lock of the
/// <see cref="ConnectionPool"/> guards its setters.
/// </summary>
internal sealed class OpenConnection(
    ConnectionContext context, ConnectionBuffers buffers, long bytes, Tenant owner, ConnectionPool pool)
{
    private long _keptBytes;
    private int _hasExemptRequest;

    public ConnectionContext Context => context;

    public ConnectionBuffers Buffers => buffers;

    /// <summary>The memory charged for the connection itself, excluding its streams and watchers.</summary>
    public long Bytes => bytes;

    /// <summary>The memory charged for the connection, including its streams and watchers.</summary>
    public long HeldBytes => bytes + Volatile.Read(ref _keptBytes);

    /// <summary>The connection's sequence number. Connections that were opened later have higher numbers.</summary>
    public long Number { get; init; }

    /// <summary>The timestamp at which the connection was accepted.</summary>
    public long OpenedAt { get; init; }

    /// <summary>A hash of the client's address.</summary>
    public uint Source { get; init; }

    public Tenant Owner { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); } = owner;

    /// <summary>
    /// Whether the connection was accepted although the connection limit had been reached. It is closed soon, unless a
    /// user who may use the reserved capacity logs in on it.
    /// </summary>
    public bool IsTemporary { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>A description of the connection limit that was hit; null if none was.</summary>
    public string? Shortage { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>The bytes that closing will free; 0 unless the node is closing the connection.</summary>
    public long ClosingBytes { get; set; }

    /// <summary>Completes when the pool closes this connection to free memory or a slot.</summary>
    public TaskCompletionSource Evicted { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public void AddKept(long keptBytes) => Interlocked.Add(ref _keptBytes, keptBytes);

    public void Claim(Tenant user)
    {
        if (Owner != user || IsTemporary)
        {
            pool.Claim(this, user);
        }
    }

    /// <summary>
    /// Tries to exempt a request from the memory budget. Each connection may have one exempt request at a time, so that
    /// a health probe or root's login is served even when the budget is exhausted.
    /// </summary>
    public bool TryExemptRequest() => Interlocked.Exchange(ref _hasExemptRequest, 1) == 0;

    public void EndExemptRequest() => Volatile.Write(ref _hasExemptRequest, 0);
}
