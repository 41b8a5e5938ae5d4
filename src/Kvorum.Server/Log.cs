using Microsoft.Extensions.Logging;

namespace Kvorum.Server;

/// <summary>
/// The server's general log messages; some folders define their own. Event ids are from 2000 to 2999, and are never
/// reused.
/// </summary>
internal static partial class Log
{
    [LoggerMessage(2000, LogLevel.Information, "Peer {Peer} is connected in both directions.")]
    public static partial void PeerConnected(this ILogger logger, string peer);

    [LoggerMessage(2001, LogLevel.Warning, "Lost the connection to peer {Peer}.")]
    public static partial void PeerLost(this ILogger logger, string peer);

    [LoggerMessage(2002, LogLevel.Warning,
        "Cannot connect to peer {Peer} at {Url}: {Reason}. Retrying in the background.")]
    public static partial void DialFailed(this ILogger logger, string peer, Uri url, string reason);

    [LoggerMessage(2003, LogLevel.Error, "Peer {Peer} at {Url} refused this node: {Reason}.")]
    public static partial void RefusedByPeer(this ILogger logger, string peer, Uri url, string reason);

    [LoggerMessage(2004, LogLevel.Error, "Refused a peer connection from {From}: {Reason}.")]
    public static partial void RefusedPeer(this ILogger logger, string from, string reason);

    [LoggerMessage(2005, LogLevel.Error, "Closed the connection from peer {Peer}: it sent {Reason}.")]
    public static partial void BadFrame(this ILogger logger, string peer, string reason);

    [LoggerMessage(2006, LogLevel.Warning,
        "Too many unfinished handshakes on the peer port ({Count}); closed one from {From}.")]
    public static partial void TooManyHandshakes(this ILogger logger, int count, string from);

    [LoggerMessage(2007, LogLevel.Error, "A peer connection failed unexpectedly.")]
    public static partial void PeerConnectionFailed(this ILogger logger, Exception error);

    [LoggerMessage(2008, LogLevel.Information, "Node '{Name}' serves clients at {ClientUrls} and peers at {PeerUrls}.")]
    public static partial void Serving(this ILogger logger, string name, string clientUrls, string peerUrls);

    [LoggerMessage(2009, LogLevel.Information, "Node '{Name}' stopped accepting requests.")]
    public static partial void Draining(this ILogger logger, string name);

    [LoggerMessage(2010, LogLevel.Information,
        "Node {Peer} is no longer a peer; closed its connections.")]
    public static partial void PeerRemoved(this ILogger logger, string peer);

    [LoggerMessage(2012, LogLevel.Information, "Node '{Name}' joined cluster {Cluster} through {Url}.")]
    public static partial void Joined(this ILogger logger, string name, string cluster, Uri url);

    [LoggerMessage(2013, LogLevel.Warning, "Cannot join through {Url} yet: {Reason} Retrying.")]
    public static partial void JoinFailed(this ILogger logger, Uri url, string reason);

    [LoggerMessage(2015, LogLevel.Error, "Removed: {Message}")]
    public static partial void WasRemoved(this ILogger logger, string message);

    [LoggerMessage(2016, LogLevel.Information, "Updated this node's peer URL in the membership to {PeerUrl}.")]
    public static partial void ToldAddress(this ILogger logger, string peerUrl);

    [LoggerMessage(2100, LogLevel.Information,
        "Reached peer {Peer} at {PeerUrl}; the membership lists a different URL.")]
    public static partial void PeerMoved(this ILogger logger, string peer, Uri peerUrl);

    [LoggerMessage(2130, LogLevel.Information,
        "Sending to peer {Peer} on a connection that it opened, until this node can connect to it.")]
    public static partial void SendsInReverse(this ILogger logger, string peer);

    [LoggerMessage(2132, LogLevel.Warning, "Closed the connection with {Party}: {Reason}.")]
    public static partial void TrustEnded(this ILogger logger, string party, string reason);

    [LoggerMessage(2017, LogLevel.Warning, "Cannot publish this node's address to the cluster yet: {Reason}")]
    public static partial void AddressNotTold(this ILogger logger, string reason);

    [LoggerMessage(2018, LogLevel.Error, "A call failed unexpectedly: {Method}")]
    public static partial void CallFailed(this ILogger logger, Exception exception, string method);

    [LoggerMessage(2030, LogLevel.Information,
        "--{Flag}: loaded {Path}, a certificate for {Name}, valid until {Until}.")]
    public static partial void CertificateTaken(
        this ILogger logger, string flag, string path, string name, string until);

    [LoggerMessage(2031, LogLevel.Warning,
        "--{Flag}: the certificate in {Path} expires at {Until}. Replace the file; it is reloaded automatically.")]
    public static partial void CertificateEnds(this ILogger logger, string flag, string path, string until);

    [LoggerMessage(2032, LogLevel.Error, "Cannot reload certificates; keeping the previous ones: {Reason}")]
    public static partial void CredentialsNotTaken(this ILogger logger, string reason);

    [LoggerMessage(2033, LogLevel.Warning,
        "--{Flag}: the private key in {Path} is world-readable; restrict it with chmod 600.")]
    public static partial void KeyReadableByAll(this ILogger logger, string flag, string path);

    [LoggerMessage(2034, LogLevel.Warning, "Refused a {Who} at {From}: {Reason}.")]
    public static partial void TlsRefused(this ILogger logger, string who, string from, string reason);

    [LoggerMessage(2120, LogLevel.Warning, "Refused a request from {From}: {Reason}.")]
    public static partial void RequestRefused(this ILogger logger, string from, string reason);

    [LoggerMessage(2035, LogLevel.Warning,
        "--{Option}: {Url} is unencrypted, as permitted by --allow-insecure: anyone on that network can read and "
        + "write.")]
    public static partial void ClearText(this ILogger logger, string option, Uri url);

    [LoggerMessage(2036, LogLevel.Warning, "--{Option}: {Url} is unencrypted; --{Flag} applies only to https:// URLs.")]
    public static partial void CertificateUnused(this ILogger logger, string option, Uri url, string flag);

    [LoggerMessage(2037, LogLevel.Warning,
        "--listen-peer-urls: anyone who can reach {Url} can act as a peer, because no certificate is required without "
        + "--{Flag}.")]
    public static partial void PeersUnchecked(this ILogger logger, Uri url, string flag);

    [LoggerMessage(2059, LogLevel.Error, "A watch's callback failed. It is not called again before the next Take.")]
    public static partial void WatchCallbackFailed(this ILogger logger, Exception error);

    [LoggerMessage(2011, LogLevel.Warning,
        "Too many unknown peers ({Count}); closed a connection from {From}.")]
    public static partial void TooManyGuests(this ILogger logger, int count, string from);

    /// <summary>
    /// Logged when the self-check fails, in addition to the general event 2870. It is kept because alerts that were
    /// written for release 0.4 match this event's id, 2862.
    /// </summary>
    [LoggerMessage(2862, LogLevel.Error, "The self-check failed unexpectedly.")]
    public static partial void SelfCheckFailed(this ILogger logger, Exception error);

    [LoggerMessage(2870, LogLevel.Error, "Background job {Job} failed unexpectedly (failure {Count} since the start).")]
    public static partial void JobFailed(this ILogger logger, Exception error, string job, long count);

    [LoggerMessage(2871, LogLevel.Warning, "Background job {Job} has not ended; the node stops without it.")]
    public static partial void JobNotStopped(this ILogger logger, string job);

    [LoggerMessage(2150, LogLevel.Information, "Data directory: {Path} ({State}).")]
    public static partial void DataDirectory(this ILogger logger, string path, string state);

    [LoggerMessage(2151, LogLevel.Warning,
        "The data directory {Path} has {Mistake} in its path and may be outside of the intended volume. It is used "
        + "because it exists. To correct it, stop the node, move the directory and change --data-dir.")]
    public static partial void DataPathLooksMistyped(this ILogger logger, string path, string mistake);

    [LoggerMessage(2152, LogLevel.Warning,
        "The data directory {Path} also holds data of etcd, which this node does not serve; see 'kvorum import'.")]
    public static partial void DataDirectoryHoldsEtcd(this ILogger logger, string path);
}
