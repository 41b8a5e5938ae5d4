using System.Collections.Concurrent;
using System.Net.Security;
using Kvorum.Protocol.Tls;
using Kvorum.Server.Settings;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Security;

/// <summary>The TLS credentials of one port, reloaded when their files change.</summary>
/// <remarks>
/// The files are read once a second and compared by content, because they are often symbolic links whose timestamps do
/// not change. New connections use the latest credentials. Open ones are closed if the remote end is no longer trusted.
/// </remarks>
internal sealed class LiveCredentials : IDisposable
{
    /// <summary>Credentials without a certificate, which trust the system's CAs.</summary>
    public static readonly LiveCredentials None = new(new TlsFiles(), TlsFlags.Peers, new TlsCredentials(null, null));

    private readonly ILogger? _logger;
    private readonly ITimer? _timer;
    private readonly Lock _reloadLock = new();
    private readonly Lock _disposeLock = new();
    private readonly ConcurrentDictionary<OpenConnection, bool> _connections = new();
    private volatile TlsCredentials _current;
    private PemTexts? _texts;
    private string? _problem;
    private bool _isProblemLogged;
    private bool _isDisposed;

    /// <summary>Creates fixed credentials that are never reloaded.</summary>
    public LiveCredentials(TlsFiles files, TlsFlags flags, TlsCredentials now)
    {
        Files = files;
        Flags = flags;
        _current = now;
    }

    /// <exception cref="ArgumentException">
    /// A file is missing or invalid; the message names the flag and the file.
    /// </exception>
    public LiveCredentials(TlsFiles files, TlsFlags flags, ILogger logger, TimeProvider time)
    {
        Files = files;
        Flags = flags;
        _logger = logger;
        CipherSuites = PolicyOf(files.CipherSuites);
        _texts = PemTexts.Read(files, flags);
        _current = TlsCredentials.Parse(_texts);
        LogLoaded(_current, time);
        if ((files.CertificatePath ?? files.TrustedCaPath ?? files.ClientCertificatePath) is not null)
        {
            _timer = time.CreateTimer(_ => Reload(time), null, TlsLimits.ReloadInterval, TlsLimits.ReloadInterval);
        }
    }

    public TlsFiles Files { get; }

    public TlsFlags Flags { get; }

    /// <summary>The allowed cipher suites; null for the system's default.</summary>
    public CipherSuitesPolicy? CipherSuites { get; }

    public TlsCredentials Current => _current;

    /// <summary>Whether a client certificate is required. As in etcd, setting a CA file implies it.</summary>
    public bool DemandsCertificate => Files.DemandsCertificate || Files.TrustedCaPath is not null;

    /// <summary>Stops reloading. A reload still in progress logs nothing, because the logger may be disposed.</summary>
    public void Dispose()
    {
        _timer?.Dispose();
        lock (_disposeLock)
        {
            _isDisposed = true;
        }
    }

    /// <summary>
    /// Registers a connection to be closed if its certificate is later revoked, or its CA is removed from the CA file.
    /// </summary>
    /// <param name="check">The check that accepted the remote certificate.</param>
    /// <param name="party">A description of the remote end, for the log.</param>
    /// <returns>The registration, to dispose when the connection ends; null if no certificate was verified.</returns>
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

    /// <summary>Builds the cipher suite policy. As in Go, the TLS 1.3 suites are always enabled.</summary>
    private static CipherSuitesPolicy? PolicyOf(IReadOnlyList<TlsCipherSuite> suites) => suites.Count == 0 ? null
        : OperatingSystem.IsWindows() ? throw new ArgumentException("--cipher-suites: not supported on Windows.")
        : new(suites.Union(
        [
            TlsCipherSuite.TLS_AES_128_GCM_SHA256, TlsCipherSuite.TLS_AES_256_GCM_SHA384,
            TlsCipherSuite.TLS_CHACHA20_POLY1305_SHA256,
        ]));

    /// <summary>
    /// Reloads the TLS files. Each part that has changed and is valid takes effect independently of the others, so that
    /// an invalid private key does not keep a new revocation list from being used.
    /// </summary>
    private void Reload(TimeProvider time)
    {
        if (!_reloadLock.TryEnter())
        {
            return; // The previous reload is still waiting for the disk.
        }

        try
        {
            // Not null: the constructor that starts the timer has read the files.
            var texts = _texts!;
            var now = _current;
            var problems = new List<string>();
            foreach (var read in PemTexts.Parts(Files, Flags))
            {
                try
                {
                    var changed = read(texts);
                    if (changed != texts)
                    {
                        now = TlsCredentials.Parse(changed);
                        texts = changed;
                    }
                }
#pragma warning disable CA1031 // Whatever the files contain, the node continues with its current credentials.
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
                    _texts = texts;
                    _current = now;
                    LogLoaded(now, time);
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
            _reloadLock.Exit();
        }
    }

    /// <summary>
    /// Logs a problem only if two consecutive reloads have found it. A certificate and its key are separate files,
    /// which briefly do not match while they are being replaced.
    /// </summary>
    private void Report(string? problem)
    {
        if (problem is not null && problem == _problem && !_isProblemLogged)
        {
            _logger?.CredentialsNotTaken(problem);
        }

        _isProblemLogged = problem == _problem;
        _problem = problem;
    }

    private void LogLoaded(TlsCredentials credentials, TimeProvider time)
    {
        if (_logger is not { } logger || credentials.Own?.TargetCertificate is not { } certificate)
        {
            return;
        }

        var until = CertificateTrust.TimeText(certificate.NotAfter);
        var path = Files.CertificatePath ?? "";
        if (certificate.NotAfter.ToUniversalTime() - time.GetUtcNow() < TlsLimits.ExpiryWarningTime)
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
            using var file = File.OpenHandle(path); // Check the target's mode, not that of a symbolic link.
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

                    // Close on a pool thread, because closing may run the connection's own code inline, which takes
                    // other locks.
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
                // The connection has already ended.
            }
        }
    }
}
