using System.Diagnostics;
using System.Net;
using System.Net.Sockets;

namespace Kvorum.Client;

/// <summary>
/// Connects to whichever of a name's addresses accepts first (RFC 8305 §5). Each attempt starts after
/// <see cref="Delay"/> or as soon as another fails, and the earlier ones continue.
/// </summary>
/// <remarks>
/// .NET waits for each address in turn. On Windows, <c>localhost</c> is <c>::1</c> first, where a closed port refuses
/// only after 2 s.
/// </remarks>
internal static class AddressRace
{
    public static readonly TimeSpan Delay = TimeSpan.FromMilliseconds(250);

    /// <summary>A <see cref="SocketsHttpHandler.ConnectCallback"/>.</summary>
    public static async ValueTask<Stream> OpenAsync(
        SocketsHttpConnectionContext context, CancellationToken cancellationToken) =>
        new NetworkStream(
            await ConnectAsync(context.DnsEndPoint, cancellationToken).ConfigureAwait(false), ownsSocket: true);

    public static async Task<Socket> ConnectAsync(DnsEndPoint name, CancellationToken cancellationToken)
    {
        var addresses = await Dns.GetHostAddressesAsync(name.Host, cancellationToken).ConfigureAwait(false);
        return await ConnectAsync(addresses, name.Port, cancellationToken).ConfigureAwait(false);
    }

    /// <exception cref="SocketException">No address accepts. As in .NET, the error is the last address's.</exception>
    public static async Task<Socket> ConnectAsync(IPAddress[] addresses, int port, CancellationToken cancellationToken)
    {
        var waiting = TargetsOf(addresses, port);
        var lastAddress = addresses.LastOrDefault(IsSupported);
        using var race = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        List<Task<Socket>> running = [];
        Task<Socket>? last = null;
        try
        {
            while (waiting.Count + running.Count > 0)
            {
                cancellationToken.ThrowIfCancellationRequested();
                if (waiting.Count > 0)
                {
                    var target = waiting.Dequeue();
                    running.Add(AttemptAsync(target, race.Token));
                    last = target.Address.Equals(lastAddress) ? running[^1] : last;
                }

                var pause = Task.Delay(waiting.Count > 0 ? Delay : Timeout.InfiniteTimeSpan, race.Token);
                if (await Task.WhenAny([.. running, pause]).ConfigureAwait(false) is Task<Socket> ended)
                {
                    running.Remove(ended);
                    if (ended.Exception is null) // Reading the exception also marks it as observed.
                    {
                        return await ended.ConfigureAwait(false);
                    }
                }
            }

            return await (last ?? throw new SocketException((int)SocketError.NoData)).ConfigureAwait(false);
        }
        finally
        {
            await race.CancelAsync().ConfigureAwait(false);
            await Task.WhenAll(running.Select(CloseAsync)).ConfigureAwait(false);
        }
    }

    /// <summary>Runs the race on the calling thread, without the thread pool.</summary>
    /// <param name="limit">The timeout for all attempts together.</param>
    /// <returns>A blocking socket; null if no address accepts in time.</returns>
    public static Socket? TryConnect(IEnumerable<IPAddress> addresses, int port, TimeSpan limit)
    {
        var waiting = TargetsOf(addresses, port);
        var delay = TimeSpan.FromTicks(Math.Min(Delay.Ticks, limit.Ticks / Math.Max(1, waiting.Count)));
        var began = Stopwatch.GetTimestamp();
        List<Socket> running = [];
        try
        {
            for (var left = limit; waiting.Count > 0 || (running.Count > 0 && left > TimeSpan.Zero);
                left = limit - Stopwatch.GetElapsedTime(began))
            {
                if (waiting.Count > 0 && !TryBegin(waiting.Dequeue(), running))
                {
                    continue;
                }

                List<Socket> writable = [.. running];
                List<Socket> failed = [.. running];
                Socket.Select(null, writable, failed, waiting.Count > 0 || left < delay ? delay : left);
                foreach (var socket in writable.Union(failed))
                {
                    running.Remove(socket);
                    if (socket.GetSocketOption(SocketOptionLevel.Socket, SocketOptionName.Error) is 0
                        && socket.Connected)
                    {
                        socket.Blocking = true;
                        return socket;
                    }

                    socket.Dispose();
                }
            }

            return null;
        }
        finally
        {
            running.ForEach(socket => socket.Dispose());
        }
    }

    /// <summary>
    /// The order of the attempts: the resolver's, but with IPv6 and IPv4 in turn, so that the addresses of a silent
    /// family cannot use up the timeout (RFC 8305 §4).
    /// </summary>
    public static Queue<IPEndPoint> TargetsOf(IEnumerable<IPAddress> addresses, int port) => new(addresses
        .Where(IsSupported)
        .GroupBy(address => address.AddressFamily)
        .SelectMany(family => family.Select((address, turn) => (Address: address, Turn: turn)))
        .OrderBy(target => target.Turn)
        .Select(target => new IPEndPoint(target.Address, port)));

    private static bool IsSupported(IPAddress address) =>
        Socket.OSSupportsIPv6 || address.AddressFamily is AddressFamily.InterNetwork;

    private static async Task<Socket> AttemptAsync(IPEndPoint target, CancellationToken cancellationToken)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            await socket.ConnectAsync(target, cancellationToken).ConfigureAwait(false);

            // Reading RemoteEndPoint throws if the connection was already reset. Trigger that here, because the HTTP
            // handler reads the property too, but would not wrap the exception in an HttpRequestException.
            _ = socket.RemoteEndPoint;
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    /// <summary>Closes the socket of a cancelled attempt, which may have connected nevertheless.</summary>
    private static async Task CloseAsync(Task<Socket> attempt)
    {
        await ((Task)attempt).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (attempt.IsCompletedSuccessfully)
        {
            (await attempt.ConfigureAwait(false)).Dispose();
        }
    }

    /// <summary>Starts an attempt and adds its socket to <paramref name="running"/>, unless it fails at once.</summary>
    private static bool TryBegin(IPEndPoint target, List<Socket> running)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true, Blocking = false };
        try
        {
            socket.Connect(target);
        }
        catch (SocketException e)
        {
            if (e.SocketErrorCode is not (SocketError.WouldBlock or SocketError.InProgress))
            {
                socket.Dispose();
                return false;
            }
        }

        running.Add(socket);
        return true;
    }
}
