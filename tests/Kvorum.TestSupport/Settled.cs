using System.Net.Sockets;
using System.Text.Json.Nodes;

namespace Kvorum.TestSupport;

/// <summary>What one node reports, in this process or over HTTP.</summary>
/// <param name="IsChanging">A membership change is in progress, or this node awaits its promotion.</param>
/// <param name="StoredByNode">
/// On the leader, the last index that each follower has stored, and the last that the leader has appended.
/// </param>
public sealed record NodeProgress(
    string Node, string? Leader, ulong Term, ulong LastIndex, ulong AppliedIndex, bool IsChanging,
    ILookup<string, ulong> StoredByNode);

/// <summary>The wait that follows a start, a restart or a membership change, for every kind of cluster.</summary>
public static class Settled
{
    /// <summary>
    /// Waits until the nodes follow one leader with no membership change in progress, and have stored and applied all
    /// that the leader had at that moment. The leader's own sync may still be pending. Writes may go on meanwhile.
    /// </summary>
    /// <param name="read">Gives null for a node that does not respond.</param>
    public static async Task WaitAsync(Func<Task<NodeProgress?[]>> read, TimeSpan? limit = null)
    {
        (NodeProgress?[] nodes, NodeProgress? target) = ([], null);
        try
        {
            await Wait.UntilAsync("a settled cluster", limit ?? Wait.Usual, async () =>
            {
                nodes = await read();
                var leader = LeaderOf(nodes);
                target = leader?.Term == target?.Term ? target : leader;
                return leader is not null && nodes.OfType<NodeProgress>().All(node =>
                    Math.Min(node.AppliedIndex, leader.StoredByNode[node.Node].FirstOrDefault()) >= target?.LastIndex);
            });
        }
        catch (TimeoutException e)
        {
            throw new TimeoutException($"{e.Message}\n{string.Join('\n', nodes.AsEnumerable())}", e);
        }
    }

    /// <summary>For processes, which may still be starting.</summary>
    /// <param name="clientUrls">Without a path.</param>
    public static async Task WaitAsync(IEnumerable<string> clientUrls)
    {
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false }) { Timeout = Wait.Usual };
        await WaitAsync(() => Task.WhenAll(clientUrls.Select(url => ReadAsync(http, url))), 3 * Wait.Usual);
    }

    private static async Task<NodeProgress?> ReadAsync(HttpClient http, string url)
    {
        try
        {
            // The state comes second, so that its last index includes the change that the report calls finished.
            var report = JsonNode.Parse(await http.GetStringAsync(new Uri($"{url}/v1/members?consistency=local")));
            var state = NodeState.Parse(await http.GetStringAsync(new Uri($"{url}/")));
            var members = report?["members"]?.AsArray() ?? [];
            var isJoining = members.Any(one => $"{one?["name"]}" == state.Id && $"{one?["kind"]}" == "joining");
            return new NodeProgress(
                state.Id, state.Leader, state.Term, state.LastLogIndex, state.LastApplied,
                isJoining || (bool?)report?["changeInProgress"] == true,
                members.ToLookup(one => $"{one?["name"]}", one => (ulong?)one?["matchIndex"] ?? 0));
        }
        catch (Exception e) when (e is HttpRequestException or SocketException or OperationCanceledException)
        {
            return null;
        }
    }

    private static NodeProgress? LeaderOf(NodeProgress?[] nodes) => nodes.OfType<NodeProgress>().FirstOrDefault(one =>
        nodes.All(node => node is { IsChanging: false } && (node.Leader, node.Term) == (one.Node, one.Term)));
}
