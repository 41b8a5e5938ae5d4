using Kvorum.Server.Api.Grpc;
using Kvorum.Server.Load;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Time.Testing;

namespace Kvorum.Server.Tests.Etcd;

/// <summary>When a node that cannot serve closes a connection, and when it must not.</summary>
public sealed class ReferredConnectionsTests
{
    private static readonly TimeSpan Recent = TimeSpan.FromSeconds(5);

    private readonly FakeTimeProvider _time = new();
    private readonly ReferredConnections _connections;

    public ReferredConnectionsTests() => _connections = new(Recent, _time);

    [Fact]
    public void A_connection_is_closed_once_and_not_while_it_is_new()
    {
        var connection = Open();
        Assert.False(_connections.TryClose(connection));

        _time.Advance(ReferredConnections.AgeMin);
        Assert.True(_connections.TryClose(connection));

        _time.Advance(Recent);
        Assert.False(_connections.TryClose(connection));
    }

    [Fact]
    public void Many_waiting_clients_reconnect_one_after_another()
    {
        var waiting = Enumerable.Range(0, 1_000).Select(_ => Open()).ToList();
        _time.Advance(ReferredConnections.AgeMin);

        Assert.Equal(1, waiting.Count(_connections.TryClose));
        _time.Advance(TimeSpan.FromMilliseconds(10));
        Assert.Equal(1, waiting.Count(_connections.TryClose));
    }

    /// <summary>A login before each watch takes over a second.</summary>
    [Theory]
    [InlineData(100)]
    [InlineData(1_200)]
    public void A_watcher_that_returns_keeps_its_connection_until_a_watch_is_accepted(int gapMs)
    {
        Assert.True(IsFirstWatchClosed(Open()));
        var second = Open();
        for (var i = 1; i < ReferredConnections.WatchesInARowMax; i++)
        {
            _time.Advance(TimeSpan.FromMilliseconds(gapMs));
            Assert.True(_connections.CountWatch(second));
            Assert.False(_connections.TryClose(second));
        }

        Assert.False(_connections.CountWatch(second));
        Assert.True(_connections.TryClose(second));
    }

    [Fact]
    public void A_count_that_its_client_has_given_up_does_not_keep_the_connection()
    {
        Assert.True(IsFirstWatchClosed(Open()));
        var second = Open();
        Assert.False(IsFirstWatchClosed(second));

        _time.Advance(Recent);

        Assert.True(_connections.TryClose(second));
    }

    [Fact]
    public void Other_clients_behind_a_balancer_are_seldom_taken_for_a_watcher_that_has_returned()
    {
        var (writer, earlier) = (Open(), Open());
        _time.Advance(ReferredConnections.AgeMin);
        Assert.True(_connections.TryClose(writer));
        Assert.True(IsFirstWatchClosed(Open()));
        Assert.True(IsFirstWatchClosed(earlier));

        // Two watchers were closed, so only two can have returned.
        Assert.Equal([false, false, true], Enumerable.Range(0, 3).Select(_ => IsFirstWatchClosed(Open())));
    }

    private bool IsFirstWatchClosed(OpenConnection connection)
    {
        _time.Advance(TimeSpan.FromMilliseconds(10));
        return _connections.CountWatch(connection) && _connections.TryClose(connection);
    }

    // The decisions use no buffers, owner or pool.
    private OpenConnection Open() =>
        new(new DefaultConnectionContext(), null!, bytes: 0, null!, null!) { OpenedAt = _time.GetTimestamp() };
}
