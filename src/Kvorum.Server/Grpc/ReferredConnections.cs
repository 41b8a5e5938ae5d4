using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Connections.Features;

namespace Kvorum.Server.Grpc;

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

    /// <summary>When a connection with watches was last closed, by a hash of the client's address.</summary>
    private readonly long?[] _hostClosedAt = new long?[256];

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
            known.Watches = IsCounting(known) ? (known.Watches + 1) % (WatchesInARowMax + 1) : 1;
            known.WatchedAt = time.GetTimestamp();
            if (known.Watches == 1)
            {
                known.HasReturned = time.GetElapsedTime(connection.OpenedAt) < recent
                    && HostClosedAt(connection) is { } closedAt
                    && time.GetElapsedTime(closedAt, connection.OpenedAt) < ReturnTimeMax;
            }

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
            // A new connection counts from zero, so a client that has returned keeps this one until a watch is accepted.
            var known = _referrals.GetValue(connection, static _ => new());
            var isCounting = IsCounting(known);
            if (known.IsClosed || (isCounting ? known.HasReturned : IsEarly(connection)))
            {
                return false;
            }

            known.IsClosed = true;
            _closedAt = time.GetTimestamp();
            HostClosedAt(connection) = isCounting ? _closedAt : HostClosedAt(connection);
        }

        connection.Context.Features.Get<IConnectionLifetimeNotificationFeature>()?.RequestClose();
        return true;
    }

    private bool IsCounting(Referrals known) => known.Watches > 0 && time.GetElapsedTime(known.WatchedAt) < recent;

    private bool IsEarly(OpenConnection connection) => time.GetElapsedTime(connection.OpenedAt) < AgeMin
        || (_closedAt is { } last && time.GetElapsedTime(last) < CloseGapMin);

    private ref long? HostClosedAt(OpenConnection connection) =>
        ref _hostClosedAt[connection.Source % _hostClosedAt.Length];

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
