using System.Text.Json;
using Kvorum.Node;
using Kvorum.Server.Documents;
using Kvorum.Server.Http;
using Kvorum.Server.Requests;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Status;

/// <summary>A request's description of a member to add.</summary>
internal sealed record NewMemberSpec(string Name, string PeerUrl, IReadOnlyList<string> ClientUrls, bool StaysLearner)
{
    public MemberAddress ToAddress(ulong node) => new(node, Name, PeerUrl, ClientUrls);
}

/// <summary>Converts members to and from JSON.</summary>
internal static class MembersJson
{
    private const string UrlExpected = "a URL like http://127.0.0.1:2380, without path, query or user";

    public static string IdText(ulong node) => node.ToString("x16", null);

    public static int QuorumOf(int voters) => (voters / 2) + 1;

    public static int ToleratedOf(int voters) => Math.Max(0, (voters - 1) / 2);

    /// <exception cref="ProblemException">A property is missing, unknown or wrong.</exception>
    public static NewMemberSpec ReadSpec(JsonElement root, bool mayStayLearner)
    {
        ReadOnlySpan<string> known = ["name", "peerUrl", "clientUrls", "learner"];
        JsonInput.CheckObject(root, "Body", mayStayLearner ? known : known[..^1]);
        var name = JsonInput.TextOf(JsonInput.Required(root, "name", "Body"), "name");
        if (!MemberName.IsValid(name))
        {
            throw JsonInput.Wrong("name", MemberName.Expected);
        }

        var peerUrl = UrlOf(JsonInput.Required(root, "peerUrl", "Body"), "peerUrl");
        var clientUrls = new List<string>();
        if (root.TryGetProperty("clientUrls", out var urls))
        {
            if (urls.ValueKind is not JsonValueKind.Array || urls.GetArrayLength() > RestLimits.MemberUrlsMax)
            {
                throw JsonInput.Wrong("clientUrls", $"a list of at most {RestLimits.MemberUrlsMax} URLs");
            }

            clientUrls.AddRange(urls.EnumerateArray().Select(url => UrlOf(url, "clientUrls")));
        }

        var staysLearner = root.TryGetProperty("learner", out var learner) && FlagOf(learner, "learner");
        return new NewMemberSpec(name, peerUrl, clientUrls, staysLearner);
    }

    public static string ReadPeerUrl(JsonElement root)
    {
        JsonInput.CheckObject(root, "Body", "peerUrl");
        return UrlOf(JsonInput.Required(root, "peerUrl", "Body"), "peerUrl");
    }

    public static MembersReport ReportOf(MemberDirectory directory)
    {
        var status = directory.Status;
        var voters = status.Members.Count(member => member.IsVoter);
        var members = status.Members.Select(member => ReportOf(directory, status, member));
        return new MembersReport(
            IdText(status.ClusterId), status.Name, status.Leader is { } leader ? directory.NameOf(leader) : null,
            status.Term, QuorumOf(voters), ToleratedOf(voters),
            [.. members.OrderBy(member => member.Name, StringComparer.Ordinal)], ChangeInProgress: status.IsChanging);
    }

    public static ChangePlan PlanOf(MemberDirectory directory, MemberChangePlan plan, MemberAddress? added)
    {
        return new(Names(plan.VotersBefore), Names(plan.VotersAfter), plan.QuorumAfter, plan.FailuresToleratedAfter);

        string[] Names(IEnumerable<ulong> nodes) =>
            [.. nodes.Select(node => directory.NameOf(node, added)).Order(StringComparer.Ordinal)];
    }

    /// <summary>Returns a member's kind as shown in responses.</summary>
    public static string KindOf(MemberStatus member) => member switch
    {
        { IsLeaving: true } => "leaving",
        { IsVoter: true } => "voter",
        { IsJoining: true } => "joining",
        _ => "learner",
    };

    private static MemberReport ReportOf(MemberDirectory directory, NodeStatus status, MemberStatus member)
    {
        var address = directory.AddressOf(member);
        var isLeader = status.Role is NodeRole.Leader;
        return new MemberReport(
            address.Name, IdText(member.Node), KindOf(member), IsLeader: member.Node == status.Leader,
            PeerUrl: address.PeerUrl.Length > 0 ? MemberUrl.WithPort(address.PeerUrl) : null,
            [.. address.ClientUrls.Select(MemberUrl.WithPort)], member.IsConnected, member.MayVote,
            member.LeaderPriority, member.Replaces is { } replaced ? directory.NameOf(replaced) : null,
            MatchIndex: isLeader ? member.Match : null,
            EntriesBehind: isLeader ? status.LastLogIndex - Math.Min(member.Match, status.LastLogIndex) : null);
    }

    private static bool FlagOf(JsonElement element, string where) => element.ValueKind switch
    {
        JsonValueKind.True => true,
        JsonValueKind.False => false,
        _ => throw JsonInput.Wrong(where, "true or false"),
    };

    /// <summary>
    /// Validates a URL and normalizes it, without a trailing slash, so that equal URLs compare equal as text.
    /// </summary>
    private static string UrlOf(JsonElement element, string where)
    {
        var text = JsonInput.TextOf(element, where);
        return text.Length <= RestLimits.MemberUrlCharactersMax
            && Uri.TryCreate(text, UriKind.Absolute, out var url)
            && (url.Scheme == Uri.UriSchemeHttp || url.Scheme == Uri.UriSchemeHttps)
            && url is { AbsolutePath: "/", Query.Length: 0, Fragment.Length: 0, UserInfo.Length: 0, Port: > 0 }
                ? url.AbsoluteUri.TrimEnd('/')
                : throw JsonInput.Wrong(where, UrlExpected);
    }
}
