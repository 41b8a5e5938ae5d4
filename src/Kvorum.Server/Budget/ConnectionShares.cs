using System.Collections.Concurrent;
using System.Net;
using Microsoft.AspNetCore.Connections;

namespace Kvorum.Server;

/// <summary>Decides who keeps a connection when there is no room for all. Thread-safe.</summary>
/// <remarks>
/// A new connection is anonymous, so it displaces nothing and is only temporary. Once a user authenticates on it, it
/// takes the place of an anonymous connection or of one of the largest holder.
/// </remarks>
/// <param name="countMax">The web server's limit, at which it would refuse root too.</param>
internal sealed class ConnectionShares(
    MemoryBudget budget, BudgetHolder anonymous, int countMax = ServerLimits.ClientConnectionsMax)
{
    /// <summary>Temporary connections that are admitted whatever the budget holds; also root's extra places.</summary>
    public const int ReserveCount = 32;

    /// <summary>A connection that got no place counts as so many short ones.</summary>
    private const int TemporaryWeight = 4;

    /// <summary>An anonymous connection that is younger may be about to log in.</summary>
    public static readonly TimeSpan LoginTime = TimeSpan.FromSeconds(5);

    /// <summary>The search visits every connection, so it is not repeated at once for a user who had no luck.</summary>
    private static readonly TimeSpan SearchInterval = TimeSpan.FromMilliseconds(100);

    private readonly Lock _lock = new();
    private readonly ConcurrentDictionary<OpenConnection, ConnectionBuffers> _open = new();

    /// <summary>Oldest first. Only while authentication is on.</summary>
    private readonly List<OpenConnection> _temporary = [];

    private readonly Dictionary<BudgetHolder, long> _searchedAt = [];
    private int _count;
    private int _temporaryCount;
    private int _extraCount;
    private long _replacedLoanBytes;

    public bool IsFair => anonymous.Rank is not Rank.Unranked;

    /// <summary>The last twentieth of the limit is for temporary connections and those that are closing.</summary>
    public bool IsAtCountLimit =>
        IsFair && Volatile.Read(ref _count) - Volatile.Read(ref _temporaryCount) >= countMax - (countMax / 20);

    /// <summary>What connections that replaced borrowers have overdrawn. It must not be lent again.</summary>
    public long ReplacedLoanBytes => Volatile.Read(ref _replacedLoanBytes);

    public void Add(OpenConnection connection, ConnectionBuffers buffers)
    {
        Interlocked.Increment(ref _count);
        _open[connection] = buffers;
    }

    public void Remove(OpenConnection connection)
    {
        _open.TryRemove(connection, out _);
        Interlocked.Decrement(ref _count);
        if (connection.Disown() is { } owner && budget.Time.GetElapsedTime(connection.OpenedAt) < LoginTime)
        {
            owner.OnShortConnection(connection.IsTemporary ? TemporaryWeight : 1);
        }
    }

    /// <summary>By the total of their owner, then by their own.</summary>
    public IEnumerable<(OpenConnection Connection, ConnectionBuffers Buffers)> MostBufferingFirst() => _open.ToArray()
        .GroupBy(pair => pair.Key.Owner ?? anonymous)
        .OrderBy(owned => owned.Key.Rank is Rank.Root && !IsMostlyRoots(owned.Sum(pair => pair.Value.Bytes)))
        .ThenByDescending(owned => owned.Sum(pair => pair.Value.Bytes))
        .SelectMany(owned => owned.OrderByDescending(pair => pair.Value.Bytes))
        .Select(pair => (pair.Key, pair.Value));

    /// <summary>With authentication on it always succeeds, at the expense of another temporary connection.</summary>
    public bool TryAdmitTemporarily(OpenConnection connection)
    {
        connection.IsTemporary = true;
        if (!IsFair)
        {
            return budget.TryReserve(MemoryUse.Waiting, connection.Bytes);
        }

        OpenConnection? closed = null;
        lock (_lock)
        {
            if (_temporary.Count >= countMax / 40 || !budget.TryReserve(MemoryUse.Waiting, connection.Bytes))
            {
                budget.Overdraw(MemoryUse.Waiting, connection.Bytes);
                if (_temporary.Count >= ReserveCount)
                {
                    closed = _temporary.Find(other => other.IsDenied) ?? OldestOfBusiestSource();
                    _temporary.Remove(closed);
                }
            }

            connection.Source = ClientSource.Of((connection.Context.RemoteEndPoint as IPEndPoint)?.Address);
            _temporary.Add(connection);
            Volatile.Write(ref _temporaryCount, _temporary.Count);
        }

        Close(closed);
        return true;
    }

    /// <summary>Gives a temporary connection a lasting place, if its owner is entitled to one.</summary>
    public void TryKeep(OpenConnection connection)
    {
        OpenConnection? closed = null;
        lock (_lock)
        {
            if (connection.Owner is not { } owner || !_temporary.Contains(connection))
            {
                return;
            }

            if (IsAtCountLimit || !budget.TryReserve(MemoryUse.Connections, connection.Bytes))
            {
                closed = FindReplaceable(owner);
                if (closed is null && (owner.Rank is not Rank.Root || _extraCount == ReserveCount))
                {
                    connection.IsDenied = true;
                    return;
                }

                closed?.Disown();
                (connection.IsExtra, connection.HasReplacedLoan) = (closed is null, closed is { IsBorrowing: true });
                CountOverdraft(connection, 1);
                budget.Overdraw(MemoryUse.Connections, connection.Bytes);
            }

            connection.IsTemporary = false;
            _temporary.Remove(connection);
            Volatile.Write(ref _temporaryCount, _temporary.Count);
        }

        budget.Release(MemoryUse.Waiting, connection.Bytes);
        Close(closed);
    }

    /// <summary>Called when a connection that <see cref="TryAdmitTemporarily"/> admitted has ended.</summary>
    public void Release(OpenConnection connection)
    {
        lock (_lock)
        {
            _temporary.Remove(connection);
            Volatile.Write(ref _temporaryCount, _temporary.Count);
            CountOverdraft(connection, -1);
            if (_temporary.Count == 0 || _searchedAt.Count > countMax / 40)
            {
                _searchedAt.Clear();
            }
        }

        budget.Release(connection.IsTemporary ? MemoryUse.Waiting : MemoryUse.Connections, connection.Bytes);
    }

    /// <summary>Closing all other connections would not help against that much.</summary>
    private bool IsMostlyRoots(long bufferedBytes) => bufferedBytes > budget.BytesMax / 4;

    /// <summary>Any may be logging in. One without a request yet may be root's, in its TLS handshake.</summary>
    private OpenConnection OldestOfBusiestSource() =>
        _temporary.GroupBy(other => other.Source).OrderByDescending(source => source.Count()).First().First();

    private void CountOverdraft(OpenConnection connection, int sign)
    {
        _extraCount += connection.IsExtra ? sign : 0;
        Interlocked.Add(ref _replacedLoanBytes, connection.HasReplacedLoan ? sign * connection.Bytes : 0);
    }

    /// <returns>The oldest anonymous connection, or else the newest of a user who holds more than this one.</returns>
    private OpenConnection? FindReplaceable(BudgetHolder claimant)
    {
        if (_searchedAt.TryGetValue(claimant, out var at) && budget.Time.GetElapsedTime(at) < SearchInterval)
        {
            return null;
        }

        OpenConnection? oldest = null, newest = null;
        var (anonymousCount, most) = (0, claimant.Connections);
        foreach (var (other, _) in _open)
        {
            if (other.IsTemporary || other.Owner is not { } owner || owner == claimant
                || owner.Rank is Rank.Root)
            {
                continue;
            }

            if (owner.Rank is not Rank.User)
            {
                anonymousCount++;
                oldest = oldest?.OpenedAt <= other.OpenedAt ? oldest : other;
            }
            else if (owner.Connections is var held
                && (held > most || (held == most && other.OpenedAt > newest?.OpenedAt)))
            {
                (newest, most) = (other, held);
            }
        }

        var found = oldest is not null
            && (anonymousCount > most || budget.Time.GetElapsedTime(oldest.OpenedAt) >= LoginTime) ? oldest : newest;
        if (found is null)
        {
            _searchedAt[claimant] = budget.Time.GetTimestamp();
        }

        return found;
    }

    private void Close(OpenConnection? connection)
    {
        if (connection is not null)
        {
            budget.CountRefusal(MemoryUse.Connections);
            connection.Context.Abort(new ConnectionAbortedException("Another client needs its place."));
        }
    }
}
