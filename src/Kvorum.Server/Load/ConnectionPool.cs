using System.Net;
using Microsoft.AspNetCore.Connections;

namespace Kvorum.Server;

/// <summary>
/// Decides which client connections stay open when there is not enough capacity for all. Thread-safe.
/// </summary>
/// <remarks>
/// A connection that exceeds the capacity is temporary, and is closed soon. It becomes a regular ("lasting") one if a
/// user who may use the reserve authenticates on it. When the pool holds too much memory, a connection of the user who
/// holds the most is closed: the one with the largest buffers, and among equals the newest. Closing a connection is the
/// only way to reclaim memory, because clients reconnect and resume, whereas they treat a cancelled watcher as final.
/// </remarks>
/// <param name="countMax">The web server's limit, at which it would refuse root too.</param>
internal sealed class ConnectionPool(MemoryBudget budget, int countMax = ServerLimits.ClientConnectionsMax)
{
    private const int TemporaryMin = 32;

    private readonly Lock _lock = new();
    private readonly HashSet<OpenConnection> _lasting = [];

    /// <summary>The temporary connections, oldest first.</summary>
    private readonly List<OpenConnection> _temporary = [];

    /// <summary>
    /// Temporary connections that were closed in favour of newer ones. They hold their memory until they have ended.
    /// </summary>
    private readonly HashSet<OpenConnection> _displaced = [];

    private long _lastNumber;
    private long _closingBytes;
    private volatile int _capacity = int.MaxValue;
    private string _shortage = "";

    /// <summary>How many connections may exceed <see cref="LastingMax"/>, because they opened before it fell.</summary>
    private int _tolerated;

    /// <summary>
    /// The bytes to free because the pool exceeds its memory limit plus the reserve, or because there are too many
    /// connections.
    /// </summary>
    public long ExcessBytes => Math.Max(
        budget.BytesOf(Pool.Connections) - budget.LimitOf(Pool.Connections) - budget.ReserveBytes,
        (long)ExcessCount * MemoryCosts.ConnectionBytes);

    /// <summary>The bytes still held by the connections that the node is closing.</summary>
    public long ClosingBytes => Volatile.Read(ref _closingBytes);

    public int LastingCount => _lasting.Count;

    public int LastingMax => Math.Max(0, CountMax - (2 * ReserveCount));

    /// <summary>
    /// Whether another resource, such as file descriptors, allows fewer connections than the web server does.
    /// </summary>
    public bool IsReduced => _capacity < countMax;

    private int CountMax => Math.Min(_capacity, countMax);

    /// <summary>
    /// The number of slots in each of two reserves: one for temporary connections, and one for authenticated users.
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
    /// Sets the connection limit that another resource, such as file descriptors, imposes. When the limit falls, open
    /// connections stay as long as half of the temporary slots remain. So opening a snapshot's files or a peer
    /// connection does not disconnect a client.
    /// </summary>
    /// <param name="shortage">The text that names that resource as the cause of a refusal.</param>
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

    /// <summary>Admits a connection, if necessary by displacing a temporary one.</summary>
    /// <returns>Null if the new connection was closed instead, because too many others are still closing.</returns>
    public OpenConnection? Add(ConnectionContext context, ConnectionBuffers buffers, long bytes)
    {
        var connection = new OpenConnection(context, buffers, bytes, budget.Tenants.Anonymous, this)
        {
            Number = Interlocked.Increment(ref _lastNumber),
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
    /// Closes connections to free memory: anonymous ones first, then those of the user who holds the most.
    /// </summary>
    /// <param name="bytesOf">Returns how much of the scarce kind of memory a connection holds.</param>
    /// <returns>The bytes that it could not free.</returns>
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

    /// <returns>The connection that must be closed, which may be the new one; null if a slot was free.</returns>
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
    /// Picks a temporary connection of an ordinary user, whose login failed to get it a regular slot, or else the
    /// oldest one from the address that has the most.
    /// </summary>
    /// <remarks>
    /// Connections that have sent no request are not preferred, because one of them may be root's, still in its TLS
    /// handshake.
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
