using Kvorum.Client;
using Kvorum.Server.Documents;

namespace Kvorum.Commands.Client;

/// <summary>The status of all nodes of a cluster, discovered from some of their client URLs.</summary>
/// <param name="Nodes">One report per node: the given endpoints in order, then the discovered nodes by name.</param>
/// <param name="Membership">
/// The membership according to the leader, or else the most up-to-date node; null if none reported one.
/// </param>
internal sealed record ClusterView(IReadOnlyList<NodeReport> Nodes, MembersReport? Membership)
{
    /// <summary>The maximum number of discovery rounds. A member found in one round may know further members.</summary>
    private const int RoundsMax = 3;

    /// <summary>How many of <see cref="Nodes"/> are given endpoints, as opposed to discovered ones.</summary>
    public int GivenCount { get; private init; }

    public IEnumerable<NodeReport> Answered => Nodes.Where(node => node.Problem is null);

    /// <summary>The highest commit index that any node reported, normally the leader's.</summary>
    public ulong CommitIndex => Answered.Select(node => node.CommitIndex).DefaultIfEmpty().Max();

    /// <summary>The number of committed entries that the node has not applied yet.</summary>
    public ulong LagOf(NodeReport node) => CommitIndex - Math.Min(CommitIndex, node.AppliedIndex);

    /// <summary>A node that responded and has a peer connection to <paramref name="node"/>.</summary>
    public NodeReport? PeerOf(NodeReport node) =>
        Answered.FirstOrDefault(other => other.Connected.GetValueOrDefault(node.Name));

    /// <summary>Describes why a node did not respond, and names a peer that is still connected to it.</summary>
    public string ProblemOf(NodeReport node) => PeerOf(node) is { } peer
        ? $"{node.Problem?.TrimEnd('.')}, but {peer.Name} is connected to it"
        : node.Problem ?? "";

    /// <summary>Queries the endpoints, and then the other members of their cluster.</summary>
    /// <param name="timeout">The timeout of each request. Nodes are queried in parallel.</param>
    /// <param name="grace">
    /// How long to wait for the other given endpoints once one has listed the members; null for the whole timeout.
    /// </param>
    /// <exception cref="KvorumRefusedException">No node that responded accepted the credentials.</exception>
    public static async Task<ClusterView> AskAsync(
        KvorumClient client, IReadOnlyList<Uri> endpoints, TimeSpan timeout, CancellationToken cancel,
        TimeSpan? grace = null)
    {
        var survey = new Survey(client, timeout, cancel);
        await survey.AskGivenAsync(endpoints, grace ?? Timeout.InfiniteTimeSpan).ConfigureAwait(false);
        for (var round = 1; round < RoundsMax; round++)
        {
            var unknown = survey.TakeUnknown();
            if (unknown.Count == 0)
            {
                break;
            }

            await survey.AskAsync(unknown).ConfigureAwait(false);
        }

        return survey.View();
    }

    private sealed class Survey(KvorumClient client, TimeSpan timeout, CancellationToken cancel)
    {
        private readonly List<NodeReport> _nodes = [];
        private readonly List<(NodeReport Node, MembersReport Members)> _memberships = [];
        private int _givenCount;
        private volatile KvorumRefusedException? _refusal;

        public async Task AskGivenAsync(IEnumerable<Uri> endpoints, TimeSpan grace)
        {
            using var end = CancellationTokenSource.CreateLinkedTokenSource(cancel);
            Add(await Task.WhenAll(endpoints.Select(AskOneAsync)).ConfigureAwait(false));
            _givenCount = _nodes.Count;

            async Task<(NodeReport, MembersReport?)> AskOneAsync(Uri url)
            {
                try
                {
                    var response = await AskAsync(url, member: null, end.Token).ConfigureAwait(false);
                    if (response.Members is not null)
                    {
                        end.CancelAfter(grace);
                    }

                    return response;
                }
                catch (OperationCanceledException) when (!cancel.IsCancellationRequested)
                {
                    return (new NodeReport { Endpoint = url, Problem = "no response yet" }, null);
                }
            }
        }

        public async Task AskAsync(IEnumerable<(Uri[] Urls, MemberReport Member)> wanted) =>
            Add(await Task.WhenAll(wanted.Select(AskAsync)).ConfigureAwait(false));

        /// <summary>
        /// Returns the members that have not been queried yet. Adds an error report for each one without a usable URL.
        /// </summary>
        public List<(Uri[] Urls, MemberReport Member)> TakeUnknown()
        {
            var unknown = new List<(Uri[], MemberReport)>();
            foreach (var member in (Membership()?.Members ?? []).OrderBy(member => member.Name, StringComparer.Ordinal))
            {
                if (_nodes.Exists(node => node.NodeId == member.Id))
                {
                    continue;
                }

                var urls = UrlsOf(member);
                var silent = _nodes.FindIndex(node => node.Problem is not null && node.NodeId.Length == 0
                    && urls.Any(url => AuthorityOf(url) == AuthorityOf(node.Endpoint)));
                if (silent >= 0)
                {
                    _nodes[silent] = _nodes[silent] with { Name = member.Name, NodeId = member.Id };
                }
                else if (client.Options.SafeAmong(urls) is [_, ..])
                {
                    unknown.Add((urls, member));
                }
                else
                {
                    _nodes.Add(new NodeReport
                    {
                        Endpoint = null,
                        Name = member.Name,
                        NodeId = member.Id,
                        Problem = urls.Length > 0
                            ? $"the password is not sent to its plaintext or local URL {urls[0]}; use --endpoints"
                            : "its client URL is unknown: it has not contacted any reachable node",
                    });
                }
            }

            return unknown;
        }

        public ClusterView View()
        {
            if (_refusal is not null && _nodes.TrueForAll(node => node.Problem is not null))
            {
                throw _refusal;
            }

            var found = _nodes.Skip(_givenCount).OrderBy(node => node.Name, StringComparer.Ordinal);
            return new ClusterView([.. _nodes.Take(_givenCount), .. found], Membership()) { GivenCount = _givenCount };
        }

        private void Add((NodeReport, MembersReport?)[] responses)
        {
            foreach (var (report, members) in responses)
            {
                if (report.NodeId.Length > 0 && _nodes.Exists(node => node.NodeId == report.NodeId))
                {
                    continue; // Skip a node that was already reached through another URL.
                }

                _nodes.Add(report);
                if (report.Problem is null && members is not null)
                {
                    _memberships.Add((report, members));
                }
            }
        }

        private Task<(NodeReport Report, MembersReport? Members)> AskAsync((Uri[] Urls, MemberReport Member) one) =>
            MemberUrls.AskAsync(
                client.Options, one.Member, one.Urls, (url, stop) => AskAsync(url, one.Member, stop),
                response => response.Report.Problem is null, cancel);

        private async Task<(NodeReport Report, MembersReport? Members)> AskAsync(
            Uri url, MemberReport? member, CancellationToken stop)
        {
            var report = NodeStatusQuery.AskAsync(client, url, timeout, stop);
            var members = AskMembersAsync(url, stop);
            return (Expected(await report.ConfigureAwait(false), member), await members.ConfigureAwait(false));
        }

        private MembersReport? Membership() => _memberships
            .OrderByDescending(one => one.Node.IsLeader)
            .ThenByDescending(one => one.Node.CommitIndex)
            .Select(one => one.Members)
            .FirstOrDefault();

        /// <summary>
        /// Takes a member's client URLs from any node that knows them, because a restarted node may not know them yet.
        /// </summary>
        private Uri[] UrlsOf(MemberReport member) => _memberships
            .SelectMany(one => one.Members.Members.Where(same => same.Id == member.Id)
                .Select(same => MemberUrls.Of(same, one.Members, client.Options.Endpoints)))
            .FirstOrDefault(urls => urls.Length > 0) ?? [];

        private static string? AuthorityOf(Uri? url) =>
            url is { Host: "localhost" } ? $"127.0.0.1:{url.Port}" : url?.Authority;

        /// <summary>
        /// Checks that a report came from the member that was queried. If the query failed, the report is given that
        /// member's name and id. If a different node responded, an error report for the queried member is returned
        /// instead.
        /// </summary>
        private static NodeReport Expected(NodeReport report, MemberReport? member) => member switch
        {
            null => report,
            _ when report.Problem is not null => report with { Name = member.Name, NodeId = member.Id },
            _ when report.NodeId != member.Id => new NodeReport
            {
                Endpoint = report.Endpoint,
                Name = member.Name,
                NodeId = member.Id,
                Problem = $"{NodeReport.AnotherNode} at its client URL: {report.Name}",
            },
            _ => report,
        };

        private async Task<MembersReport?> AskMembersAsync(Uri endpoint, CancellationToken stop)
        {
            var call = RestRequest.Get("/v1/members?consistency=local");
            var attempt = await client.SendToAsync(endpoint, call, timeout, stop).ConfigureAwait(false);
            if (attempt.Response?.AccessError is { } refusal)
            {
                _refusal = refusal;
            }

            try
            {
                return attempt.Response is { IsSuccess: true } response ? MembersReport.Parse(response.Body) : null;
            }
            catch (FormatException)
            {
                return null; // The endpoint is not a Kvorum node, which its status report will show.
            }
        }
    }
}
