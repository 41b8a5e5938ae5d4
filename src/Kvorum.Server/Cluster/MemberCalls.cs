using System.Globalization;

namespace Kvorum.Server;

/// <summary>
/// Sends a request for <see cref="ServerContext.MemberUrlOf"/> to that member's peer port. If the port serves no HTTP
/// or cannot be dialled, the request goes to the member's client URL, as do requests for other URLs.
/// </summary>
internal sealed class MemberCalls : DelegatingHandler
{
    private readonly ServerContext _context;
    private readonly HttpMessageInvoker _peerPorts;

    public MemberCalls(ServerContext context, ServerTls tls, Func<ulong, Uri?> peerUrlOf)
        : base(JoinQuestion.NewHandler(tls))
    {
        _context = context;
        _peerPorts = new(NewPeerHandler((host, cancel) =>
        {
            var node = NodeOf(host);
            return PeerHttp.ConnectAsync(
                peerUrlOf(node) ?? throw new PeerHttpException("its peer URL is not known yet"), tls.Peers,
                hello => hello.Node == node && hello.ClusterId == context.Status.ClusterId, cancel);
        }));
    }

    /// <param name="connect">Takes the host of the request.</param>
    public static SocketsHttpHandler NewPeerHandler(Func<string, CancellationToken, ValueTask<Stream>> connect) => new()
    {
        AllowAutoRedirect = false,
        UseProxy = false,
        UseCookies = false,
        ConnectCallback = (connection, cancel) => connect(connection.DnsEndPoint.Host, cancel),
    };

    protected override async Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request, CancellationToken cancellationToken)
    {
        if (request.RequestUri is not { } url
            || !url.Host.EndsWith(ServerContext.MemberDomain, StringComparison.Ordinal))
        {
            return await base.SendAsync(request, cancellationToken).ConfigureAwait(false);
        }

        try
        {
            return await _peerPorts.SendAsync(request, cancellationToken).ConfigureAwait(false);
        }
        catch (HttpRequestException error) when (error.InnerException is PeerHttpException cause
            && _context.ClientUrlBetweenNodes(NodeOf(url.Host)) is { } clientUrl)
        {
            request.RequestUri = new Uri(clientUrl + url.PathAndQuery);
            try
            {
                return await base.SendAsync(request, cancellationToken).ConfigureAwait(false);
            }
            catch (HttpRequestException) when (!cause.IsOfOldRelease)
            {
                throw new HttpRequestException(cause.Message, cause);
            }
        }
    }

    protected override void Dispose(bool disposing)
    {
        _peerPorts.Dispose();
        base.Dispose(disposing);
    }

    private static ulong NodeOf(string host) => ulong.Parse(
        host.AsSpan(0, host.IndexOf('.')), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture);
}
