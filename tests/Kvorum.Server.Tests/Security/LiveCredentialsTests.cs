using Kvorum.Protocol.Tls;
using Kvorum.Server.Security;
using Kvorum.Server.Settings;
using Kvorum.Server.Tests.Peers;

namespace Kvorum.Server.Tests.Security;

/// <summary>Certificates come and go while the server runs.</summary>
public sealed class LiveCredentialsTests : IDisposable
{
    private readonly TestCertificates _ours = new();
    private readonly RecordingLoggers _logs = new();

    [Fact]
    public async Task A_new_certificate_serves_who_comes_next_and_those_inside_stay()
    {
        var files = _ours.Issue("node", name: "first");
        using var credentials = new LiveCredentials(files, TlsFlags.Clients, _logs, TimeProvider.System);
        var pair = new TlsPair(TlsPort.Clients, credentials, _logs);
        var client = TlsClient.Open(_ours.Issue("client"));
        await using var before = await pair.EnterAsync(client);

        _ours.Issue("node", name: "second");
        await _logs.WaitForAsync("a certificate for CN=second");

        await using var after = await pair.EnterAsync(client);
        Assert.Equal("CN=first", before.RemoteCertificate?.Subject);
        Assert.Equal("CN=second", after.RemoteCertificate?.Subject);
        await before.WriteAsync(new byte[1], TestContext.Current.CancellationToken);
        Assert.True(before.CanRead);
    }

    [Fact]
    public async Task A_broken_pair_is_told_once_and_the_old_one_goes_on()
    {
        var files = _ours.Issue("node", name: "first");
        using var credentials = new LiveCredentials(files, TlsFlags.Clients, _logs, TimeProvider.System);
        var old = credentials.Current;

        _ours.Write("node.key", "no key at all");
        var message = await _logs.WaitForAsync("Cannot reload certificates");

        Assert.Contains($"found no BEGIN line in '{files.KeyPath}'", message, StringComparison.Ordinal);
        Assert.Same(old, credentials.Current);
        _ours.Issue("node", name: "third");
        await _logs.WaitForAsync("a certificate for CN=third");
        Assert.Single(_logs.Messages, line => line.Contains("Cannot reload", StringComparison.Ordinal));
    }

    [Fact]
    public void A_timer_that_fires_after_disposal_logs_nothing()
    {
        var clock = new TestClock { HoldsTimers = true };
        var credentials = new LiveCredentials(_ours.Issue("node", name: "first"), TlsFlags.Clients, _logs, clock);
        _ours.Issue("node", name: "second");
        clock.FireTimers();
        string[] before = [.. _logs.Messages];
        Assert.Contains(before, line => line.Contains("CN=second", StringComparison.Ordinal));

        _ours.Issue("node", name: "third");
        credentials.Dispose();
        clock.FireTimers();

        Assert.Equal(before, _logs.Messages);
    }

    [Fact]
    public async Task A_new_authority_counts_from_the_next_handshake_on()
    {
        using var next = new TestCertificates("Next CA");
        var trusted = _ours.Write("trusted.crt", File.ReadAllText(_ours.RootPath));
        var files = _ours.Issue("node") with { TrustedCaPath = trusted };
        using var credentials = new LiveCredentials(files, TlsFlags.Clients, _logs, TimeProvider.System);
        var old = credentials.Current;
        var client = TlsClient.Open(next.Issue("client") with { TrustedCaPath = _ours.RootPath });
        var pair = new TlsPair(TlsPort.Clients, credentials, _logs);
        await Assert.ThrowsAnyAsync<Exception>(() => pair.EnterAsync(client));

        _ours.Write("trusted.crt", File.ReadAllText(_ours.RootPath) + File.ReadAllText(next.RootPath));
        await WaitUntilAsync(() => credentials.Current != old);

        await using var entered = await pair.EnterAsync(client);
    }

    [Fact]
    public void Wrong_files_are_named_with_their_flag()
    {
        var good = _ours.Issue("node");
        var other = _ours.Issue("other");
        Refused(good with { CertificatePath = "/nowhere/node.crt" }, "--cert-file: cannot read '/nowhere/node.crt'");
        Refused(
            good with { KeyPath = other.KeyPath }, "--key-file: expected the private key of the first certificate in");
        Refused(
            good with { CertificatePath = good.KeyPath }, "--cert-file: expected a certificate in PEM form, found ");
        Refused(good with { TrustedCaPath = good.KeyPath }, "--trusted-ca-file: expected a certificate in PEM form");
        Refused(
            good with { KeyPath = _ours.Write("locked.key", "-----BEGIN ENCRYPTED PRIVATE KEY-----") },
            "--key-file: expected a private key without a password, found an encrypted one");
        Refused(
            good with { TrustedCaPath = _ours.Write("large.crt", new string(' ', PemFile.BytesMax + 1)) },
            "--trusted-ca-file: expected at most 1048576 bytes, found 1048577");
    }

    [Fact]
    public async Task What_an_operator_should_mend_is_told_when_the_files_are_read()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "Windows has no file modes.");
        var files = _ours.Issue("node", untilDays: 2);
        if (!OperatingSystem.IsWindows())
        {
            File.SetUnixFileMode(files.KeyPath!, UnixFileMode.UserRead | UnixFileMode.OtherRead);
        }

        using var credentials = new LiveCredentials(files, TlsFlags.Peers, _logs, TimeProvider.System);

        await _logs.WaitForAsync("--peer-key-file: the private key in ");
        await _logs.WaitForAsync("--peer-cert-file: the certificate in ");
    }

    [Fact]
    public void Certificates_between_the_own_and_its_root_are_sent_along()
    {
        var files = _ours.Issue("node");
        var chained = _ours.Write(
            "chained.crt", File.ReadAllText(files.CertificatePath!) + File.ReadAllText(_ours.RootPath));
        var withChain = files with { CertificatePath = chained };
        var texts = PemTexts.Read(withChain, TlsFlags.Clients);
        var own = TlsCredentials.Parse(texts).Own;
        Assert.Equal("CN=node", own?.TargetCertificate.Subject);
    }

    public void Dispose()
    {
        _ours.Dispose();
        _logs.Dispose();
    }

    private static Task WaitUntilAsync(Func<bool> isSo) =>
        Wait.UntilAsync("the condition", TestNode.Patience, isSo);

    private void Refused(TlsFiles files, string part)
    {
        var error = Assert.Throws<ArgumentException>(
            () => new LiveCredentials(files, TlsFlags.Clients, _logs, TimeProvider.System));
        Assert.Contains(part, error.Message, StringComparison.Ordinal);
    }
}
