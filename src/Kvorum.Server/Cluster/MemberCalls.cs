using System.Globalization;

namespace Kvorum.Server;

/// <summary>
/// Sends a request for <see cref="MemberDirectory.MemberUrlOf"/> to that member's peer port. If the port serves no HTTP
/// or cannot be dialled, the request goes to the member's client URL, as do requests for other URLs.
/// </summary>
internal sealed class MemberCalls : DelegatingHandler
{
    private readonly MemberDirectory _directory;
    private readonly HttpMessageInvoker _peerPorts;

    public MemberCalls(MemberDirectory directory, ServerTls tls, Func<ulong, Uri?> peerUrlOf)
        : base(MemberClient.NewHandler(tls))
    {
        _directory = directory;
        _peerPorts = new(MemberClient.NewPeerHandler((host, cancel) =>
        {
            var node = NodeOf(host);
            return PeerHttp.ConnectAsync(
                peerUrlOf(node) ?? throw new PeerHttpException("its peer URL is not known yet"), tls.Peers,
                received => received.Hello.Node == node && received.Hello.ClusterId == directory.Status.ClusterId,
                cancel);
        }));
    }

    protected override async Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request, CancellationToken cancellationToken)
    {
        if (request.RequestUri is not { } url
            || !url.Host.EndsWith(MemberDirectory.MemberDomain, StringComparison.Ordinal))
        {
            return await base.SendAsync(request, cancellationToken).ConfigureAwait(false);
        }

        try
        {
            return await _peerPorts.SendAsync(request, cancellationToken).ConfigureAwait(false);
        }
        catch (HttpRequestException error) when (error.InnerException is PeerHttpException cause
            && _directory.ClientUrlBetweenNodes(NodeOf(url.Host)) is { } clientUrl)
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
