using System.Collections.Concurrent;
using System.Net.Security;
using Kvorum.Protocol.Tls;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server;

/// <summary>The credentials of one port as its files have them now.</summary>
/// <remarks>
/// The files are read once a second and compared by their content: certificates are often links that move as a whole,
/// whose own dates stay. New connections use the newest. Open ones end if the other end is no longer trusted.
/// </remarks>
internal sealed class LiveCredentials : IDisposable
{
    /// <summary>No certificate, and whom the system trusts may vouch.</summary>
    public static readonly LiveCredentials None = new(new TlsFiles(), TlsFlags.Peers, new TlsCredentials(null, null));

    private readonly ILogger? _logger;
    private readonly ITimer? _timer;
    private readonly Lock _lookLock = new();
    private readonly Lock _disposeLock = new();
    private readonly ConcurrentDictionary<OpenConnection, bool> _connections = new();
    private volatile TlsCredentials _now;
    private PemTexts? _texts;
    private string? _problem;
    private bool _isProblemTold;
    private bool _isDisposed;

    /// <summary>Credentials that stay as they are.</summary>
    public LiveCredentials(TlsFiles files, TlsFlags flags, TlsCredentials now)
    {
        Files = files;
        Flags = flags;
        _now = now;
    }

    /// <exception cref="ArgumentException">A file is missing or wrong; the message names flag and file.</exception>
    public LiveCredentials(TlsFiles files, TlsFlags flags, ILogger logger, TimeProvider time)
    {
        Files = files;
        Flags = flags;
        _logger = logger;
        CipherSuites = PolicyOf(files.CipherSuites);
        _texts = PemTexts.Read(files, flags);
        _now = TlsCredentials.Parse(_texts);
        Tell(_now, time);
        if ((files.CertificatePath ?? files.TrustedCaPath ?? files.ClientCertificatePath) is not null)
        {
            _timer = time.CreateTimer(_ => Look(time), null, TlsLimits.LookInterval, TlsLimits.LookInterval);
        }
    }

    public TlsFiles Files { get; }

    public TlsFlags Flags { get; }

    /// <summary>Null: the system's.</summary>
    public CipherSuitesPolicy? CipherSuites { get; }

    public TlsCredentials Now => _now;

    /// <summary>Whoever connects must show a certificate: with etcd, too, the file of who vouches says so.</summary>
    public bool DemandsCertificate => Files.DemandsCertificate || Files.TrustedCaPath is not null;

    /// <summary>A reload that is still reading its files then logs nothing, since the logger may be disposed.</summary>
    public void Dispose()
    {
        _timer?.Dispose();
        lock (_disposeLock)
        {
            _isDisposed = true;
        }
    }

    /// <summary>Closes a connection if its certificate is revoked, or its CA leaves the trust file.</summary>
    /// <param name="check">Has accepted the other end in a handshake.</param>
    /// <param name="party">The other end, for the log.</param>
    /// <returns>Dispose it when the connection ends. Null if no certificate was verified.</returns>
    public IDisposable? Supervise(CertificateCheck check, string party, Action close)
    {
        if (_timer is null || !check.HasAccepted)
        {
            return null;
        }

        var connection = new OpenConnection(this, check, party, close);
        _connections[connection] = true;
        connection.Recheck(); // The files may have changed during the handshake.
        return connection;
    }

    /// <summary>As in Go, the suites of TLS 1.3 are not configurable.</summary>
    private static CipherSuitesPolicy? PolicyOf(IReadOnlyList<TlsCipherSuite> suites) => suites.Count == 0 ? null
        : OperatingSystem.IsWindows() ? throw new ArgumentException("--cipher-suites: not supported on Windows.")
        : new(suites.Union(
        [
            TlsCipherSuite.TLS_AES_128_GCM_SHA256, TlsCipherSuite.TLS_AES_256_GCM_SHA384,
            TlsCipherSuite.TLS_CHACHA20_POLY1305_SHA256,
        ]));

    /// <summary>Takes over each part that is new and valid, so that a bad key does not hold up a revocation.</summary>
    private void Look(TimeProvider time)
    {
        if (!_lookLock.TryEnter())
        {
            return; // The last look still waits for a slow disk.
        }

        try
        {
            var (texts, now, problems) = (_texts!, _now, new List<string>()); // The timer's constructor has read them.
            foreach (var read in PemTexts.Parts(Files, Flags))
            {
                try
                {
                    if (read(texts) is var changed && changed != texts)
                    {
                        (now, texts) = (TlsCredentials.Parse(changed), changed);
                    }
                }
#pragma warning disable CA1031 // Whatever the files hold, the node goes on with what it has.
                catch (Exception error)
#pragma warning restore CA1031
                {
                    problems.Add(error.Message);
                }
            }

            lock (_disposeLock)
            {
                if (_isDisposed)
                {
                    return;
                }

                if (texts != _texts)
                {
                    (_texts, _now) = (texts, now);
                    Tell(now, time);
                    foreach (var (connection, _) in _connections)
                    {
                        connection.Recheck();
                    }
                }

                Report(problems.Count == 0 ? null : string.Join(' ', problems));
            }
        }
        finally
        {
            _lookLock.Exit();
        }
    }

    /// <summary>
    /// Certificate and key are two files, which do not fit between the change of one and the other. So only a problem
    /// that lasts until the next look is logged.
    /// </summary>
    private void Report(string? problem)
    {
        if (problem is not null && problem == _problem && !_isProblemTold)
        {
            _logger?.CredentialsNotTaken(problem);
        }

        (_isProblemTold, _problem) = (problem == _problem, problem);
    }

    private void Tell(TlsCredentials credentials, TimeProvider time)
    {
        if (_logger is not { } logger || credentials.Own?.TargetCertificate is not { } certificate)
        {
            return;
        }

        var until = CertificateTrust.TimeText(certificate.NotAfter);
        var path = Files.CertificatePath ?? "";
        if (certificate.NotAfter.ToUniversalTime() - time.GetUtcNow() < TlsLimits.EndsSoon)
        {
            logger.CertificateEnds(Flags.Certificate, path, until);
        }
        else
        {
            logger.CertificateTaken(Flags.Certificate, path, CertificateTrust.NameOf(certificate), until);
        }

        if (!OperatingSystem.IsWindows() && Files.KeyPath is { } key && IsReadableByAll(key))
        {
            logger.KeyReadableByAll(Flags.Key, key);
        }
    }

    [System.Runtime.Versioning.UnsupportedOSPlatform("windows")]
    private static bool IsReadableByAll(string path)
    {
        try
        {
            using var file = File.OpenHandle(path); // A link's own mode would say nothing.
            return File.GetUnixFileMode(file).HasFlag(UnixFileMode.OtherRead);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    private sealed class OpenConnection(LiveCredentials owner, CertificateCheck check, string party, Action close)
        : IDisposable
    {
        private readonly Lock _lock = new();
        private bool _hasEnded;

        public void Recheck()
        {
            lock (_lock)
            {
                if (!_hasEnded && check.WhyNoLongerTrusted() is { } reason)
                {
                    _hasEnded = true;
                    owner._logger?.TrustEnded(party, reason);

                    // Closing may run the connection's own code inline, which takes other locks.
                    ThreadPool.QueueUserWorkItem(_ => Close());
                }
            }
        }

        public void Dispose() => owner._connections.TryRemove(this, out _);

        private void Close()
        {
            try
            {
                close();
            }
            catch (ObjectDisposedException)
            {
                // It has ended by itself.
            }
        }
    }
}
