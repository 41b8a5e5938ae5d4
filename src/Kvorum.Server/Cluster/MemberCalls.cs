using System.Globalization;
using Kvorum.Server.Peers;
using Kvorum.Server.Requests;
using Kvorum.Server.Security;

namespace Kvorum.Server.Cluster;

/// <summary>
/// Routes HTTP requests to other members. A request whose URL came from <see cref="MemberDirectory.MemberUrlOf"/> goes
/// to the member's peer port, or to its client URL if the peer port is unreachable or does not serve HTTP. If
/// another node responds there, the request fails, because the client URL would give that node the member token. A
/// request with any other URL is sent to that URL as usual.
/// </summary>
internal sealed class MemberCalls : DelegatingHandler
{
    private readonly MemberDirectory _directory;
    private readonly HttpMessageInvoker _peerPorts;

    public MemberCalls(MemberDirectory directory, ServerTls tls, string scope, Func<ulong, Uri?> peerUrlOf)
        : base(MemberClient.NewHandler(tls))
    {
        _directory = directory;
        _peerPorts = new(MemberClient.NewPeerHandler((host, cancel) =>
        {
            var node = NodeOf(host);
            return PeerHttp.ConnectAsync(
                peerUrlOf(node) ?? throw new PeerHttpException("its peer URL is not known yet"), tls.Peers, scope,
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
        catch (HttpRequestException error) when (error.InnerException is PeerHttpException { IsOtherNode: false } cause
            && _directory.ClientUrlBetweenNodes(NodeOf(url.Host)) is { } clientUrl)
        {
            request.RequestUri = new Uri(clientUrl + url.PathAndQuery);
            try
            {
                return await base.SendAsync(request, cancellationToken).ConfigureAwait(false);
            }
            catch (HttpRequestException)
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
