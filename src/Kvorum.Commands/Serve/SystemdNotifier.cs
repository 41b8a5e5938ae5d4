using System.Net.Sockets;
using System.Text;
using Kvorum.Server.Health;
using Kvorum.Server.Hosting;
using Kvorum.Server.Input;
using Microsoft.Extensions.Logging;

namespace Kvorum.Commands.Serve;

/// <summary>Reports the node's state to systemd, as sd_notify(3) describes. Does nothing outside systemd.</summary>
internal sealed class SystemdNotifier(string? socketPath, ILogger log)
{
    public const string Variable = "NOTIFY_SOCKET";

    /// <summary>
    /// The time after which a node is reported as ready even without a quorum. Otherwise systemd would kill the first
    /// node of a cluster, or the last survivor, while it waits for the others.
    /// </summary>
    private static readonly TimeSpan QuorumWaitMax = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan ExtendInterval = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan ProbeInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>
    /// Periodically extends systemd's start timeout during a long recovery, until the result is disposed.
    /// </summary>
    public IDisposable? ExtendStart() => socketPath is null
        ? null
        : TimeProvider.System.CreateTimer(
            _ => Send($"EXTEND_TIMEOUT_USEC={(long)(6 * ExtendInterval).TotalMicroseconds}"), null, ExtendInterval,
            ExtendInterval);

    /// <summary>
    /// Reports readiness once the node serves linearizable reads, or after <c>QuorumWaitMax</c> without a quorum.
    /// Reports nothing if <paramref name="ended"/> completes first.
    /// </summary>
    public async Task ReportReadyAsync(KvorumServer server, Task ended)
    {
        if (socketPath is null)
        {
            return;
        }

        using var patience = new CancellationTokenSource(QuorumWaitMax);
        var waiting = WaitForQuorumAsync(new Readiness(server.Context), patience.Token);
        await Task.WhenAny(waiting, ended).ConfigureAwait(false);
        await patience.CancelAsync().ConfigureAwait(false);
        await waiting.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!ended.IsCompleted)
        {
            Send("READY=1");
        }
    }

    public void ReportStopping() => Send("STOPPING=1");

    private static async Task WaitForQuorumAsync(Readiness readiness, CancellationToken cancel)
    {
        while (!(await readiness.ReadyAsync(cancel).ConfigureAwait(false)).All(check => check.Holds))
        {
            await Task.Delay(ProbeInterval, cancel).ConfigureAwait(false);
        }
    }

    private void Send(string state)
    {
        if (socketPath is not [var first, .. var rest])
        {
            return;
        }

        try
        {
            using var socket = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
            socket.SendTimeout = 1000;
            socket.SendTo(
                Encoding.ASCII.GetBytes(state), new UnixDomainSocketEndPoint(first == '@' ? $"\0{rest}" : socketPath));
        }
        catch (Exception e) when (e is SocketException or ArgumentException)
        {
            log.NotifyFailed(UserInputText.Quote(socketPath), e.Message);
        }
    }
}
