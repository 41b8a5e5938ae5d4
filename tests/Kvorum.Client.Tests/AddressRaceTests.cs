using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;

namespace Kvorum.Client.Tests;

/// <summary>Connections to a name whose addresses accept, refuse or stay silent.</summary>
public sealed class AddressRaceTests : IDisposable
{
    private static readonly IPAddress Silent = IPAddress.Parse("127.0.0.2");
    private static readonly IPAddress Refusing = IPAddress.Parse("127.0.0.3");
    private static readonly IPAddress Accepting = IPAddress.Parse("127.0.0.4");

    /// <summary>The kernel fails a TCP connection to loopback's broadcast address at once.</summary>
    private static readonly IPAddress Unreachable = IPAddress.Parse("127.255.255.255");

    private readonly Socket _silent = NewSocket();
    private readonly Socket _queued = NewSocket();
    private readonly Socket _refusing = NewSocket();
    private readonly Socket _accepting = NewSocket();
    private readonly int _port;

    public AddressRaceTests()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "Needs Linux, which drops a SYN if the listener's queue is full.");

        // A port that was free on every address is free on these three.
        using (var any = NewSocket())
        {
            any.Bind(new IPEndPoint(IPAddress.Any, 0));
            _port = Assert.IsType<IPEndPoint>(any.LocalEndPoint).Port;
        }

        _refusing.Bind(new IPEndPoint(Refusing, _port));
        _accepting.Bind(new IPEndPoint(Accepting, _port));
        _accepting.Listen();
        _silent.Bind(new IPEndPoint(Silent, _port));
        _silent.Listen(0);
        _queued.Connect(Silent, _port);
    }

    public void Dispose() => Array.ForEach([_silent, _queued, _refusing, _accepting], socket => socket.Dispose());

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_later_address_wins_and_the_other_attempts_end(bool isBlocking)
    {
        using var socket = await ConnectAsync(isBlocking, Silent, Refusing, Unreachable, Silent, Accepting);

        Assert.Equal(Accepting, AddressOf(socket));
        Assert.Equal(0, SilentAttempts());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_slow_address_can_still_win_after_a_later_one_has_started(bool isBlocking)
    {
        var connecting = ConnectAsync(isBlocking, Silent, Refusing, Silent);
        await Wait.UntilAsync("both attempts", Wait.Usual, () => SilentAttempts() == 2);

        _silent.Listen(8); // The kernel repeats the dropped SYNs.

        using var socket = await connecting;
        Assert.Equal(Silent, AddressOf(socket));
    }

    [Fact]
    public async Task If_all_addresses_fail_the_error_is_that_of_the_last()
    {
        var refused = await Assert.ThrowsAsync<SocketException>(() => ConnectAsync(false, Unreachable, Refusing));
        var other = await Assert.ThrowsAsync<SocketException>(() => ConnectAsync(false, Refusing, Unreachable));

        Assert.Equal(SocketError.ConnectionRefused, refused.SocketErrorCode);
        Assert.Equal(SocketError.NetworkUnreachable, other.SocketErrorCode);
        Assert.Null(await ConnectAsync(true, Unreachable, Refusing));
    }

    [Theory]
    [InlineData("::1 ::2 ::3 127.0.0.1 127.0.0.2", "::1 127.0.0.1 ::2 127.0.0.2 ::3")]
    [InlineData("127.0.0.2 127.0.0.1 127.0.0.3 ::1", "127.0.0.2 ::1 127.0.0.1 127.0.0.3")]
    public void The_families_alternate_beginning_with_the_resolvers_first(string resolved, string tried)
    {
        Assert.SkipUnless(Socket.OSSupportsIPv6, "Needs IPv6.");

        var targets = AddressRace.TargetsOf(resolved.Split(' ').Select(IPAddress.Parse), _port);

        Assert.Equal(tried, string.Join(' ', targets.Select(target => target.Address)));
    }

    [Fact]
    public async Task The_error_is_that_of_the_resolvers_last_address_although_it_is_tried_earlier()
    {
        var refusing = Refusing.MapToIPv6();

        var failure = await Assert.ThrowsAsync<SocketException>(
            () => ConnectAsync(false, refusing, refusing, Unreachable));

        Assert.Equal(SocketError.NetworkUnreachable, failure.SocketErrorCode);
    }

    [Fact]
    public async Task Cancellation_and_the_timeout_end_every_attempt()
    {
        using var cancel = new CancellationTokenSource();
        var connecting = AddressRace.ConnectAsync([Silent, Silent], _port, cancel.Token);
        await Wait.UntilAsync("both attempts", Wait.Usual, () => SilentAttempts() == 2);

        await cancel.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => connecting);
        Assert.Null(AddressRace.TryConnect([Silent, Silent], _port, AddressRace.Delay));
        Assert.Equal(0, SilentAttempts());
    }

    private static Socket NewSocket() => new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);

    private static IPAddress AddressOf(Socket? socket) =>
        Assert.IsType<IPEndPoint>(socket?.RemoteEndPoint).Address.MapToIPv4();

    private async Task<Socket?> ConnectAsync(bool isBlocking, params IPAddress[] addresses) => isBlocking
        ? await Task.Run(() => AddressRace.TryConnect(addresses, _port, Wait.Usual))
        : await AddressRace.ConnectAsync(addresses, _port, CancellationToken.None).WaitAsync(Wait.Usual);

    /// <summary>Counts distinct sockets, because the kernel's list can repeat one while others come and go.</summary>
    private int SilentAttempts() => IPGlobalProperties.GetIPGlobalProperties().GetActiveTcpConnections()
        .Where(one => one.State is TcpState.SynSent && one.RemoteEndPoint.Port == _port
            && one.RemoteEndPoint.Address.MapToIPv4().Equals(Silent))
        .DistinctBy(one => one.LocalEndPoint.Port).Count();
}
