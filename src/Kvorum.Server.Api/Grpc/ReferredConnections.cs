using System.Runtime.CompilerServices;
using Kvorum.Server.Load;
using Kvorum.Server.OnePort;
using Microsoft.AspNetCore.Connections.Features;

namespace Kvorum.Server.Api.Grpc;

/// <summary>
/// Decides, on a node that cannot serve, which watches to accept nevertheless, and which connections to close. Only a
/// new connection lets a TCP balancer choose another member. Thread-safe.
/// </summary>
/// <param name="recent">How long a count of watches lasts without a further one.</param>
internal sealed class ReferredConnections(TimeSpan recent, TimeProvider time)
{
    /// <summary>How many watch streams of one connection are sent on before the node accepts one.</summary>
    public const int WatchesInARowMax = 10;

    /// <summary>A younger connection stays open, so that its client does not reconnect for every call.</summary>
    public static readonly TimeSpan AgeMin = TimeSpan.FromMilliseconds(500);

    /// <summary>The time between two closed connections, which limits the handshakes of many waiting clients.</summary>
    private static readonly TimeSpan CloseGapMin = TimeSpan.FromMilliseconds(10);

    /// <summary>A connection that opens this soon after its host's was closed is taken for the same client's.</summary>
    private static readonly TimeSpan ReturnTimeMax = TimeSpan.FromSeconds(2);

    private readonly Lock _lock = new();
    private readonly ConditionalWeakTable<OpenConnection, Referrals> _referrals = [];

    /// <summary>The connections that were recently closed for a watch, and whose clients have not returned.</summary>
    private readonly List<(uint Source, long ClosedAt, int Watches)> _left = [];

    private long? _closedAt;

    /// <summary>
    /// Decides on a watch that this node can serve from its history, or must end with "no leader". Another member
    /// would serve it better, but a client that keeps coming back has none.
    /// </summary>
    /// <returns>Whether to send the watch on.</returns>
    public bool CountWatch(OpenConnection? connection)
    {
        if (connection is null)
        {
            return false;
        }

        lock (_lock)
        {
            var known = _referrals.GetValue(connection, static _ => new());
            if (!IsCounting(known))
            {
                known.Watches = TakeEarlierCount(connection);
                known.HasReturned = known.Watches > 0;
            }

            known.Watches = (known.Watches + 1) % (WatchesInARowMax + 1);
            known.WatchedAt = time.GetTimestamp();
            return known.Watches > 0;
        }
    }

    /// <summary>Sends GOAWAY if that is due. The connection's open streams go on.</summary>
    public bool TryClose(OpenConnection? connection)
    {
        if (connection is null)
        {
            return false;
        }

        lock (_lock)
        {
            // A client that has returned probably has no other member, so it keeps this connection during the count.
            var known = _referrals.GetValue(connection, static _ => new());
            var isCounting = IsCounting(known);
            if (known.IsClosed || (isCounting ? known.HasReturned : time.GetElapsedTime(connection.OpenedAt) < AgeMin)
                || (_closedAt is { } last && time.GetElapsedTime(last) < CloseGapMin))
            {
                return false;
            }

            known.IsClosed = true;
            _closedAt = time.GetTimestamp();
            if (isCounting)
            {
                _left.Add((connection.Source, _closedAt.Value, known.Watches));
            }
        }

        connection.Context.Features.Get<ClientConnection>()?.Linger();
        connection.Context.Features.Get<IConnectionLifetimeNotificationFeature>()?.RequestClose();
        return true;
    }

    private bool IsCounting(Referrals known) => known.Watches > 0 && time.GetElapsedTime(known.WatchedAt) < recent;

    /// <summary>
    /// Returns the count of the closed connection that this one probably replaces, or 0. Behind a balancer all clients
    /// have one address, so each close explains only one return.
    /// </summary>
    private int TakeEarlierCount(OpenConnection connection)
    {
        _left.RemoveAll(left => time.GetElapsedTime(left.ClosedAt) >= recent);
        var index = _left.FindIndex(left => left.Source == connection.Source && left.ClosedAt <= connection.OpenedAt
            && time.GetElapsedTime(left.ClosedAt, connection.OpenedAt) < ReturnTimeMax);
        if (index < 0)
        {
            return 0;
        }

        var watches = _left[index].Watches;
        _left.RemoveAt(index);
        return watches;
    }

    private sealed class Referrals
    {
        /// <summary>How many watches in a row were sent on.</summary>
        public int Watches { get; set; }

        public long WatchedAt { get; set; }

        /// <summary>Whether the client has probably come back from a connection that this node closed.</summary>
        public bool HasReturned { get; set; }

        public bool IsClosed { get; set; }
    }
}
