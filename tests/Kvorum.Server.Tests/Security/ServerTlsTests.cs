using Kvorum.Server.Security;
using Kvorum.Server.Settings;
using Kvorum.Server.Tests.Peers;

namespace Kvorum.Server.Tests.Security;

public sealed class ServerTlsTests : IDisposable
{
    private readonly TestCertificates _ours = new();
    private readonly RecordingLoggers _logs = new();

    [Fact]
    public void What_is_open_to_others_is_told_at_the_start()
    {
        var files = _ours.Issue("node");
        var options = new ServerOptions
        {
            Name = "n1",
            DataPath = "unused",
            ListenClientUrls = [new Uri("http://0.0.0.0:1"), new Uri("http://127.0.0.1:2")],
            AdvertiseClientUrls = [new Uri("http://127.0.0.1:2")],
            ListenPeerUrls = [new Uri("https://0.0.0.0:3")],
            InitialCluster = [],
            ClientTls = files,
            PeerTls = files with { TrustedCaPath = null },
            AllowInsecure = true,
        };
        using (new ServerTls(options, _logs, TimeProvider.System))
        {
            Told("--listen-client-urls: http://0.0.0.0:1/ is unencrypted, as permitted by --allow-insecure");
            Told("--listen-client-urls: http://127.0.0.1:2/ is unencrypted; --cert-file applies only to https:// URLs");
            Told("--listen-peer-urls: anyone who can reach https://0.0.0.0:3/ can act as a peer");
            Assert.DoesNotContain(
                _logs.Messages, line => line.Contains(":2/ is unencrypted, as", StringComparison.Ordinal));
        }

        var count = _logs.Messages.Count;
        var secure = options with { ListenClientUrls = [new Uri("https://0.0.0.0:1")], PeerTls = files };
        using var quiet = new ServerTls(secure, _logs, TimeProvider.System);
        Assert.Equal(2, _logs.Messages.Count - count); // Which certificates are in use, and nothing else.
    }

    public void Dispose()
    {
        _ours.Dispose();
        _logs.Dispose();
    }

    private void Told(string part) =>
        Assert.Contains(_logs.Messages, line => line.Contains(part, StringComparison.Ordinal));
}
