using System.Text;
using System.Text.Json.Nodes;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server;

/// <summary>
/// Publishes this node's new peer URL if its address has changed and it cannot find a leader. The update is sent to
/// another member's client port.
/// </summary>
/// <remarks>
/// This is needed only if some peers run release 0.1 or 0.2. Later releases can send to the moved node over a
/// connection that the moved node opens for them (a reverse connection). Release 0.2 learns the new URL from the node's
/// pre-vote requests, but a learner sends no such requests. Release 0.1 ignores pre-vote requests while it has a
/// leader.
/// </remarks>
internal sealed class PeerUrlUpdate(ServerContext context, Func<bool> hasOldPeer, ILogger logger)
{
    private readonly Uri _own = MemberUrl.OwnPeerUrl(context.Options);
    private readonly LogThrottle _failures = new(context.Time);

    public async Task RunAsync(CancellationToken stop)
    {
        for (var turn = 0; ; turn++)
        {
            await Task.Delay(2 * context.Options.ElectionTimeout, context.Time, stop).ConfigureAwait(false);
            var status = context.Status;
            if (status.Leader is not null || context.Members.PeerUrlOf(status.Node) == _own || !hasOldPeer())
            {
                continue;
            }

            string[] others =
            [
                .. status.Members.Where(member => member.Node != status.Node)
                    .Select(member => context.Members.ClientUrlBetweenNodes(member.Node)).OfType<string>(),
            ];
            var problem = others.Length == 0
                ? "no other member's client URL is known"
                : await UpdateAsync(others[turn % others.Length], stop).ConfigureAwait(false);
            if (problem is not null && _failures.IsWorthLogging("not updated"))
            {
                logger.PeerUrlNotUpdated(MemberUrl.WithPort(_own), problem, status.Name);
            }
        }
    }

    /// <returns>An error message; null once the membership has the URL.</returns>
    private async Task<string?> UpdateAsync(string clientUrl, CancellationToken stop)
    {
        var status = context.Status;
        try
        {
            // Check the cluster id first. Node ids are derived from names, so another cluster may have a member with
            // this id.
            using var http = context.NewMemberClient();
            var members = await http.GetStringAsync(new Uri($"{clientUrl}/v1/members"), stop).ConfigureAwait(false);
            var known = JoinClient.Read(members, context.Options.Name, _own);
            if (known.ClusterId != status.ClusterId)
            {
                return $"{clientUrl} belongs to another cluster";
            }

            if (known.Members.Any(member => member.Node == status.Node && member.PeerUrl == _own))
            {
                return null;
            }

            var request = new JsonObject
            {
                ["ID"] = status.Node.ToString("d", null),
                ["peerURLs"] = new JsonArray(JsonValue.Create(MemberUrl.WithPort(_own))),
            };
            using var body = new StringContent(request.ToJsonString(), Encoding.UTF8, "application/json");
            var route = new Uri($"{clientUrl}/v3/cluster/member/update{EtcdPaths.OwnQuery}");
            using var response = await http.PostAsync(route, body, stop).ConfigureAwait(false);
            response.EnsureSuccessStatusCode();
            logger.ToldAddress(MemberUrl.WithPort(_own));
            return null;
        }
        catch (Exception error) when (error is HttpRequestException or FormatException
            || (error is OperationCanceledException && !stop.IsCancellationRequested))
        {
            return $"{clientUrl}: {MemberClient.ProblemOf(error).TrimEnd('.')}";
        }
    }
}
