using System.Net;
using Kvorum.Server.Settings;
using Microsoft.AspNetCore.Connections;

namespace Kvorum.Server.Load;

/// <summary>
/// Decides which client connections stay open when there is not enough capacity for all. Thread-safe.
/// </summary>
/// <remarks>
/// <para>A connection that is accepted beyond the capacity is "temporary", and is closed soon. It becomes a regular
/// ("lasting") connection if a user who is entitled to the reserved slots authenticates on it.</para>
/// <para>When the pool uses too much memory, it closes a connection of the user who uses the most. It picks the
/// connection with the largest buffers, and the newest in case of a tie. Memory is reclaimed only by closing
/// connections, never by cancelling watchers: clients reconnect and resume after a closed connection, but treat a
/// cancelled watcher as final.</para>
/// </remarks>
/// <param name="countMax">
/// The web server's own connection limit. At that limit, the web server would refuse even the root user.
/// </param>
internal sealed class ConnectionPool(MemoryBudget budget, int countMax = ServerLimits.ClientConnectionsMax)
{
    private const int TemporaryMin = 32;

    private readonly Lock _lock = new();
    private readonly HashSet<OpenConnection> _lasting = [];

    /// <summary>
    /// The temporary connections, oldest first. These were accepted beyond the pool's capacity, and are closed soon
    /// unless they get a regular slot.
    /// </summary>
    private readonly List<OpenConnection> _temporary = [];

    /// <summary>
    /// Temporary (over-capacity) connections that are being closed to make room for newer ones. Their memory stays in
    /// use until they have finished closing.
    /// </summary>
    private readonly HashSet<OpenConnection> _displaced = [];

    private long _lastNumber;
    private long _closingBytes;
    private volatile int _capacity = int.MaxValue;
    private string _shortage = "";

    /// <summary>
    /// How many connections are allowed beyond <see cref="LastingMax"/> because they were opened before that limit was
    /// lowered.
    /// </summary>
    private int _tolerated;

    /// <summary>
    /// How many bytes must be freed by closing connections. It is positive if connections use more memory than their
    /// limit plus the budget's reserve, or if there are too many connections.
    /// </summary>
    public long ExcessBytes => Math.Max(
        budget.BytesOf(Pool.Connections) - budget.LimitOf(Pool.Connections) - budget.ReserveBytes,
        (long)ExcessCount * MemoryCosts.ConnectionBytes);

    /// <summary>The bytes still held by the connections that the node is closing.</summary>
    public long ClosingBytes => Volatile.Read(ref _closingBytes);

    public int LastingCount => _lasting.Count;

    public int LastingMax => Math.Max(0, CountMax - (2 * ReserveCount));

    /// <summary>
    /// Whether the connection limit has been reduced below the web server's own limit by a shortage of some resource,
    /// such as file descriptors.
    /// </summary>
    public bool IsReduced => _capacity < countMax;

    private int CountMax => Math.Min(_capacity, countMax);

    /// <summary>
    /// The size of each of the two sets of reserved connection slots. One set is for temporary (over-capacity)
    /// connections, and the other for authenticated users.
    /// </summary>
    private int ReserveCount => Math.Max(CountMax / 40, Math.Clamp(CountMax / 16, 1, 8));

    private int ExcessCount
    {
        get
        {
            lock (_lock)
            {
                return _lasting.Count - LastingMax - _tolerated;
            }
        }
    }

    private string CountShortage => IsReduced ? _shortage : $"the node had its maximum of {LastingMax} connections";

    private long TemporaryMax =>
        Math.Min(ReserveCount, Math.Max(TemporaryMin, budget.ReserveBytes / MemoryCosts.ConnectionBytes));

    /// <summary>
    /// Sets the connection limit that a resource such as file descriptors imposes. When the limit is lowered, existing
    /// connections stay open as long as half of the slots for temporary connections remain. That way, no client is
    /// disconnected just because the node opens a snapshot's files or a peer connection.
    /// </summary>
    /// <param name="shortage">The text that names the scarce resource in the error for a refused connection.</param>
    public void Resize(int capacity, string shortage)
    {
        lock (_lock)
        {
            var kept = Math.Min(_lasting.Count, LastingMax + _tolerated);
            _capacity = capacity;
            _shortage = shortage;
            _tolerated = Math.Clamp(kept - LastingMax, 0, ReserveCount * 3 / 2);
        }
    }

    /// <summary>
    /// Admits a new connection. If necessary, it makes room by closing a temporary (over-capacity) connection.
    /// </summary>
    /// <returns>Null if the new connection was closed instead, because too many others are still closing.</returns>
    public OpenConnection? Add(ConnectionContext context, ConnectionBuffers buffers, long bytes)
    {
        var connection = new OpenConnection(context, buffers, bytes, budget.Tenants.Anonymous, this)
        {
            Number = Interlocked.Increment(ref _lastNumber),
            OpenedAt = budget.Time.GetTimestamp(),
            Source = ClientSource.Of((context.RemoteEndPoint as IPEndPoint)?.Address),
        };
        OpenConnection? closed;
        lock (_lock)
        {
            var isLasting = TryKeep(connection);
            closed = isLasting ? null : AddTemporary(connection);
            if (closed != connection)
            {
                connection.Owner.AddConnections(1);
            }
        }

        Close(closed);
        return closed == connection ? null : connection;
    }

    public void Claim(OpenConnection connection, Tenant user)
    {
        lock (_lock)
        {
            var isLasting = _lasting.Contains(connection);
            if (!isLasting && !_temporary.Contains(connection))
            {
                return; // The connection has ended, or is about to.
            }

            connection.Owner.AddConnections(-1);
            connection.Owner.Add(MemoryUse.Connections, isLasting ? -connection.Bytes : 0);
            connection.Owner = user;
            user.AddConnections(1);
            user.Add(MemoryUse.Connections, isLasting ? connection.Bytes : 0);
            if (!isLasting && TryKeep(connection))
            {
                _temporary.Remove(connection);
                connection.IsTemporary = false;
            }
        }
    }

    /// <summary>Releases the slot and the memory of a connection that has ended. Call it once per connection.</summary>
    public void Remove(OpenConnection connection)
    {
        lock (_lock)
        {
            connection.Owner.AddConnections(-1);
            _temporary.Remove(connection);
            _displaced.Remove(connection);
            if (_lasting.Remove(connection))
            {
                budget.Release(MemoryUse.Connections, connection.Bytes, connection.Owner);
            }

            Interlocked.Add(ref _closingBytes, -connection.ClosingBytes);
        }
    }

    /// <summary>
    /// Closes connections to free memory. It closes unauthenticated connections first, then those of the user who holds
    /// the most memory.
    /// </summary>
    /// <param name="bytesOf">
    /// Returns how many bytes a connection holds of the kind of memory that must be freed.
    /// </param>
    /// <returns>The number of requested bytes that could not be freed.</returns>
    public long Free(long bytes, Func<OpenConnection, long> bytesOf)
    {
        List<OpenConnection> closed = [];
        lock (_lock)
        {
            var owners = new PriorityQueue<Stack<OpenConnection>, (bool IsUser, long NegatedBytes)>();
            foreach (var owned in _lasting.Concat(_temporary)
                .Where(connection => connection.ClosingBytes == 0 && bytesOf(connection) > 0)
                .OrderBy(connection => (connection.Buffers.Bytes, connection.Number))
                .GroupBy(connection => connection.Owner))
            {
                owners.Enqueue(new(owned), (owned.Key.Rank is not Rank.Anonymous, -owned.Sum(bytesOf)));
            }

            while (bytes > 0 && owners.TryDequeue(out var owned, out var order))
            {
                var connection = owned.Pop();
                var freed = Math.Max(1, bytesOf(connection));
                bytes -= freed;
                var shortage = ExcessCount > 0 ? CountShortage : null;
                connection.ClosingBytes = freed;
                connection.Shortage = shortage;
                Interlocked.Add(ref _closingBytes, freed);
                closed.Add(connection);
                if (owned.Count > 0)
                {
                    owners.Enqueue(owned, (order.IsUser, order.NegatedBytes + freed));
                }
            }
        }

        closed.ForEach(Close);
        return bytes;
    }

    private bool TryKeep(OpenConnection connection)
    {
        var owner = connection.Owner;
        var hasSlot = _lasting.Count < LastingMax
            || (_lasting.Count < LastingMax + ReserveCount && budget.MayUseReserve(Pool.Connections, owner));
        connection.Shortage = hasSlot ? null : CountShortage;
        if (!hasSlot || !budget.TryReserve(MemoryUse.Connections, connection.Bytes, owner))
        {
            return false;
        }

        return _lasting.Add(connection);
    }

    /// <returns>
    /// The connection that the caller must close to stay within the limit, which may be the one passed in; null if none
    /// must be closed.
    /// </returns>
    private OpenConnection? AddTemporary(OpenConnection connection)
    {
        OpenConnection? displaced = null;
        if (_temporary.Count >= TemporaryMax)
        {
            if (_displaced.Count >= Math.Max(TemporaryMin, TemporaryMax))
            {
                return connection;
            }

            displaced = ChooseTemporaryToClose();
            _temporary.Remove(displaced);
            _displaced.Add(displaced);
        }

        _temporary.Add(connection);
        connection.IsTemporary = true;
        return displaced;
    }

    /// <summary>
    /// Chooses which temporary (over-capacity) connection to close. It prefers one on which an ordinary user has logged
    /// in without getting a regular slot. Otherwise it picks the oldest one from the client address that has the most
    /// temporary connections.
    /// </summary>
    /// <remarks>
    /// It does not prefer connections that have sent no request yet, because such a connection may belong to the root
    /// user and still be in its TLS handshake.
    /// </remarks>
    private OpenConnection ChooseTemporaryToClose() => _temporary.Find(other => other.Owner.Rank is Rank.User)
        ?? _temporary.GroupBy(other => other.Source).OrderByDescending(source => source.Count()).First().First();

    private void Close(OpenConnection? connection)
    {
        if (connection is not null)
        {
            budget.CountAbort(MemoryUse.Connections, connection.Owner, connection.Shortage);
            connection.Context.Abort(new ConnectionAbortedException("The node has no room for this connection."));
            connection.Evicted.TrySetResult();
        }
    }
}
