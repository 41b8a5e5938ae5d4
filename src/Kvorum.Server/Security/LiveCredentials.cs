using System.Net.Security;
using Kvorum.Protocol.Tls;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server;

/// <summary>The credentials of one port as its files have them now.</summary>
/// <remarks>
/// The files are read once a second and compared by their content: certificates are often links that move as a whole,
/// whose own dates stay. Connections that stand keep what they began with; each new one takes what is newest.
/// </remarks>
internal sealed class LiveCredentials : IDisposable
{
    /// <summary>No certificate, and whom the system trusts may vouch.</summary>
    public static readonly LiveCredentials None = new(new TlsFiles(), TlsFlags.Peers, new TlsCredentials(null, null));

    private readonly ILogger? _logger;
    private readonly ITimer? _timer;
    private readonly Lock _lookLock = new();
    private volatile TlsCredentials _now;
    private PemTexts? _texts;
    private string? _problem;
    private bool _isProblemTold;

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

    public void Dispose() => _timer?.Dispose();

    /// <summary>As in Go, the suites of TLS 1.3 are not configurable.</summary>
    private static CipherSuitesPolicy? PolicyOf(IReadOnlyList<TlsCipherSuite> suites) => suites.Count == 0 ? null
        : OperatingSystem.IsWindows() ? throw new ArgumentException("--cipher-suites: not supported on Windows.")
        : new(suites.Union(
        [
            TlsCipherSuite.TLS_AES_128_GCM_SHA256, TlsCipherSuite.TLS_AES_256_GCM_SHA384,
            TlsCipherSuite.TLS_CHACHA20_POLY1305_SHA256,
        ]));

    /// <summary>Takes over what the files hold, if it is new and whole; otherwise all stays as it is.</summary>
    private void Look(TimeProvider time)
    {
        if (!_lookLock.TryEnter())
        {
            return; // The last look still waits for a slow disk.
        }

        try
        {
            var texts = PemTexts.Read(Files, Flags);
            if (texts == _texts)
            {
                if (_problem is null)
                {
                    return;
                }

                _problem = null; // What was there before is there again.
            }
            else
            {
                var credentials = TlsCredentials.Parse(texts);
                (_texts, _now, _problem) = (texts, credentials, null);
                Tell(credentials, time);
            }

            _isProblemTold = false;
        }
#pragma warning disable CA1031 // Whatever the files hold, the node goes on with what it has.
        catch (Exception error)
#pragma warning restore CA1031
        {
            // Certificate and key are two files: between the changes of one and the other they do not fit. Only what is
            // still wrong at the next look is worth a word.
            if (_problem == error.Message && !_isProblemTold)
            {
                _isProblemTold = true;
                _logger?.CredentialsNotTaken(error.Message);
            }

            _isProblemTold &= _problem == error.Message;
            _problem = error.Message;
        }
        finally
        {
            _lookLock.Exit();
        }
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
}
