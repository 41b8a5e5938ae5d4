using Kvorum.Server.Documents;
using Kvorum.Server.Peers;
using Kvorum.Server.Requests;
using Kvorum.Server.Security;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Cluster;

/// <summary>Queries other nodes at their peer URLs, to collect the input for <see cref="IdentityRule"/>.</summary>
internal static class IdentityProbe
{
    /// <summary>
    /// Probes all contacts concurrently. A URL that several contacts share is probed only for the first.
    /// </summary>
    /// <param name="cancel">Stops the wait; the nodes that have responded by then are still returned.</param>
    /// <returns>The nodes that responded.</returns>
    public static async Task<Respondent[]> AskAsync(
        OwnIdentity own, IEnumerable<Contact> contacts, LiveCredentials tls, string scope, CancellationToken cancel)
    {
        var probes = contacts.DistinctBy(contact => contact.Url)
            .Select(one => TryAskAsync(own, one, tls, scope, cancel));
        return [.. (await Task.WhenAll(probes).ConfigureAwait(false)).OfType<Respondent>()];
    }

    /// <summary>
    /// Reads another node's member list. A peer port responds only after a linearizable read, so a result also proves
    /// that the node has a leader.
    /// </summary>
    /// <returns>Null if the request fails.</returns>
    public static async Task<IReadOnlyList<ServerMember>?> TryReadMembersAsync(
        HttpClient http, string root, CancellationToken cancel)
    {
        try
        {
            var body = await http.GetByteArrayAsync(new Uri($"{root}/v1/members"), cancel).ConfigureAwait(false);
            return JoinClient.MembersOf(MembersReport.Parse(body));
        }
        catch (Exception error) when (error is HttpRequestException or FormatException or OverflowException
            or OperationCanceledException)
        {
            return null;
        }
    }

    private static async Task<Respondent?> TryAskAsync(
        OwnIdentity own, Contact contact, LiveCredentials tls, string scope, CancellationToken cancel)
    {
        try
        {
            if (await PeerHttp.IdentifyAsync(contact.Url, tls, scope, cancel).ConfigureAwait(false)
                is not { } received)
            {
                return null;
            }

            var hello = received.Hello;
            var other = new Respondent(contact, hello.ClusterId, hello.Node, hello.Incarnation, received.Process);
            if (!IdentityRule.NeedsLeaderOf(own, other))
            {
                return other;
            }

            using var http = MemberClient.Create(MemberClient.NewPeerHandler((_, connecting) => PeerHttp.ConnectAsync(
                contact.Url, tls, scope, again => again.Hello.ClusterId == hello.ClusterId, connecting)));
            var root = $"http://any{MemberDirectory.MemberDomain}";
            return other with { Members = await TryReadMembersAsync(http, root, cancel).ConfigureAwait(false) };
        }
        catch (Exception error) when (error is OperationCanceledException or ArgumentException)
        {
            return null; // A backup may list an address that cannot be dialled.
        }
    }
}
