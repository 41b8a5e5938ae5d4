using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Kvorum.Deploy.Tests.Kubernetes;

/// <summary>A network namespace for each pod's name, on a bridge in a sandbox, with IPv4 or IPv6.</summary>
internal sealed partial class PodNetwork(Sandbox sandbox, bool isIPv6) : IDisposable
{
    private readonly ConcurrentDictionary<string, int> _numbers = [];
    private readonly ConcurrentDictionary<string, Lazy<Task>> _added = [];
    private readonly ConcurrentBag<Socket> _listeners = [];

    /// <summary>Without a MAC address of its own, the gateway would change it as pods come and go.</summary>
    private readonly Lazy<Task> _bridge =
        new(() => RunAsync(sandbox, "ip link add pods address 02:00:00:00:00:01 up type bridge"));

    private int _lastNumber;

    /// <summary>Ports of the test's own servers on 127.0.0.1, which pods find at the same address.</summary>
    public List<int> Services { get; } = [];

    public bool IsIPv6 => isIPv6;

    public static string PathOf(string pod) => $"/run/netns/{pod}";

    public IPAddress AddressOf(string pod) => IPAddress.Parse($"{(isIPv6 ? "fd00::" : "10.1.0.")}{NumberOf(pod)}");

    public Task AddAsync(string pod) => _added.GetOrAdd(pod, _ => new(() => CreateAsync(pod))).Value;

    /// <summary>Connects to the pod's own address, as a probe does.</summary>
    public async Task<Stream> ConnectAsync(string pod, int port, CancellationToken cancel)
    {
        await AddAsync(pod);
        return await ConnectAsync(SocketIn(pod, AddressOf(pod).AddressFamily), new(AddressOf(pod), port), cancel);
    }

    /// <summary>As 'kubectl port-forward'. Returns the port on 127.0.0.1.</summary>
    public int Forward(string pod, int port) =>
        Relay(NewSocket(AddressFamily.InterNetwork), 0, () => ConnectAsync(pod, port, CancellationToken.None));

    public void Dispose()
    {
        foreach (var listener in _listeners)
        {
            listener.Dispose();
        }
    }

    private static async Task RunAsync(Sandbox sandbox, string line)
    {
        var (code, output) = await sandbox.RunAsync(line);
        Assert.True(code == 0, output);
    }

    private static Socket NewSocket(AddressFamily family) =>
        new(family, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };

    private static async Task<Stream> ConnectAsync(Socket socket, IPEndPoint target, CancellationToken cancel)
    {
        try
        {
            await socket.ConnectAsync(target, cancel);
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    /// <summary>A failure on either side closes both.</summary>
    private static async Task CopyAsync(Socket accepted, Func<Task<Stream>> connect)
    {
        await using var near = new NetworkStream(accepted, ownsSocket: true);
        await using var far = await connect();
        await Task.WhenAny(near.CopyToAsync(far), far.CopyToAsync(near));
    }

    [LibraryImport("libc", EntryPoint = "setns")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int Enter(SafeFileHandle space, int kind);

    private int NumberOf(string pod) => _numbers.GetOrAdd(pod, _ => Interlocked.Increment(ref _lastNumber));

    private async Task CreateAsync(string pod)
    {
        await _bridge.Value;
        await RunAsync(
            sandbox,
            $"ip netns add {pod} && ip link add pod{NumberOf(pod)} up master pods type veth peer name eth0 netns {pod} "
            + $"&& ip -n {pod} address add {AddressOf(pod)}/{(isIPv6 ? "64 nodad" : "24")} dev eth0 "
            + $"&& ip -n {pod} link set eth0 up && ip -n {pod} link set lo up");
        foreach (var port in Services)
        {
            Relay(SocketIn(pod, AddressFamily.InterNetwork), port, () => ConnectAsync(
                NewSocket(AddressFamily.InterNetwork), new(IPAddress.Loopback, port), CancellationToken.None));
        }
    }

    /// <summary>A socket stays in the namespace in which its thread created it.</summary>
    private Socket SocketIn(string pod, AddressFamily family)
    {
        using var own = File.OpenHandle("/proc/thread-self/ns/net");
        using var other = File.OpenHandle(sandbox.Outside(PathOf(pod)));
        Assert.Equal(0, Enter(other, 0));
        try
        {
            return NewSocket(family);
        }
        finally
        {
            Assert.Equal(0, Enter(own, 0));
        }
    }

    private int Relay(Socket listener, int port, Func<Task<Stream>> connect)
    {
        _listeners.Add(listener);
        listener.Bind(new IPEndPoint(IPAddress.Loopback, port));
        listener.Listen();
        _ = AcceptAsync(); // It ends when the listener is disposed.
        return Assert.IsType<IPEndPoint>(listener.LocalEndPoint).Port;

        async Task AcceptAsync()
        {
            while (true)
            {
                _ = CopyAsync(await listener.AcceptAsync(), connect);
            }
        }
    }
}
