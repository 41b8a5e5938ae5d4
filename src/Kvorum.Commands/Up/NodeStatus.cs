using System.Text.Json.Nodes;
using Kvorum.Client;
using Kvorum.Server.Documents;

namespace Kvorum.Commands.Up;

/// <summary>Reads the status of local nodes without logging in.</summary>
internal sealed class NodeStatus(IEnumerable<LocalNode> endpoints, LocalAccess access) : IDisposable
{
    private static readonly TimeSpan AskMax = TimeSpan.FromSeconds(1);

    private readonly KvorumClient _client = access.Connect(endpoints);

    public Task<NodeReport[]> AskAsync(IEnumerable<LocalNode> nodes) => Task.WhenAll(nodes.Select(AskAsync));

    public void Dispose() => _client.Dispose();

    /// <summary>
    /// Reads a node's status. If that requires a login, it derives the node's role from the public metrics instead.
    /// </summary>
    private async Task<NodeReport> AskAsync(LocalNode node)
    {
        var url = node.ClientUrl;
        var attempt = await GetAsync("/").ConfigureAwait(false);
        if (attempt.Response is { IsSuccess: true } status)
        {
            return NodeReport.Parse(url, status.Body, DateTimeOffset.UtcNow, TimeSpan.Zero);
        }

        if (attempt.Response?.AccessError is null
            || (await GetAsync("/metrics").ConfigureAwait(false)).Response is not { IsSuccess: true } page)
        {
            return new NodeReport { Endpoint = url, Problem = attempt.Problem };
        }

        // Ask whether authentication is enabled. The refused request does not prove that it is, because a node started
        // with --await-auth also refuses requests until authentication is enabled.
        if (!access.NeedsLogin
            && (await GetAsync("/v1/auth").ConfigureAwait(false)).Response is { IsSuccess: true } auth
            && JsonNode.Parse(auth.Body)?["enabled"]?.GetValue<bool>() == true)
        {
            access.NeedsLogin = true;
        }

        var metrics = page.Text.Split('\n');
        var isLeader = metrics.Contains("etcd_server_is_leader 1");
        return new NodeReport
        {
            Endpoint = url,
            Name = node.Name,
            State = isLeader ? "Leader" : "Follower",
            IsLeader = isLeader,
            Leader = metrics.Contains("etcd_server_has_leader 1") ? "unnamed" : null,
        };

        Task<Attempt<RestResponse>> GetAsync(string path) =>
            _client.SendToAsync(url, RestRequest.Get(path), AskMax, CancellationToken.None);
    }
}
