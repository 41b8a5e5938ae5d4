using System.Globalization;
using System.Net.Http.Headers;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Kvorum.Server.Documents;
using Kvorum.Server.Http;
using Kvorum.Server.Security;
using Kvorum.Server.Settings;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Cluster;

/// <summary>
/// Asks a running cluster to add this node. It tries one member after another, repeatedly, until one accepts the node
/// or rejects it permanently, or the join times out.
/// </summary>
internal sealed class JoinClient(ServerOptions options, ILogger logger, TimeProvider time)
{
    private readonly LogThrottle _failures = new(time);

    private string Flag => options.JoinsAutomatically ? "--auto-join" : "--join";

    private string LoginAdvice => options.Auth is { RootPassword: { } root, JoinPassword: var used } && used == root
        ? " Joining needs root: --root-password-file must hold its current password."
        : " Joining needs root: set --join-user and --join-password-file.";

    /// <summary>Joins through the --join URLs, and returns the node id, cluster id and members to store.</summary>
    /// <exception cref="IOException">The join was rejected, or no member responded in time.</exception>
    public async Task<MemberMetadata> JoinAsync(ServerTls tls, CancellationToken cancel)
    {
        using var http = MemberClient.Create(MemberClient.NewHandler(tls), options.Auth);
        Uri[] urls =
        [
            .. options.JoinUrls.Select(url => Client.EndpointUrl.LoopbackFor(url) is { } loopback
                ? new UriBuilder(url) { Host = loopback.ToString() }.Uri
                : url),
        ];
        return await JoinAsync(http, urls, root: null, cancel).ConfigureAwait(false);
    }

    /// <param name="root">
    /// The base URL for requests, if <paramref name="http"/> connects to a fixed peer; otherwise null.
    /// </param>
    /// <exception cref="IOException">The join was rejected, or no member responded in time.</exception>
    public async Task<MemberMetadata> JoinAsync(
        HttpClient http, IReadOnlyList<Uri> urls, string? root, CancellationToken cancel)
    {
        var body = BodyOf(MemberUrl.OwnPeerUrl(options));
        var asked = time.GetTimestamp();
        while (true)
        {
            var problem = "";
            foreach (var url in urls)
            {
                (var metadata, problem) = await TryAsync(http, url, root, body, cancel).ConfigureAwait(false);
                if (metadata is not null)
                {
                    logger.Joined(metadata.Name, metadata.ClusterId.ToString("x16", null), url);
                    return metadata;
                }

                if (_failures.IsWorthLogging(problem))
                {
                    logger.JoinFailed(url, problem);
                }
            }

            if (time.GetElapsedTime(asked) > ServerLimits.JoinTimeout)
            {
                throw new IOException(
                    $"{Flag}: no member accepted this node within {ServerLimits.JoinTimeout.TotalSeconds} s: "
                    + $"{problem}");
            }

            await Task.Delay(ServerLimits.JoinPause, time, cancel).ConfigureAwait(false);
        }
    }

    /// <summary>Parses a member list response into this node's identity.</summary>
    /// <exception cref="FormatException">The response is not from a Kvorum node.</exception>
    public static MemberMetadata Read(string responseText, string name, Uri own)
    {
        try
        {
            var body = Encoding.UTF8.GetBytes(responseText);
            var report = MembersReport.Parse(body);
            var members = MembersOf(report);

            // A member added by URL alone is listed under its id until it starts and publishes its name.
            var unnamed = members.FindIndex(member =>
                member.PeerUrl == own && member.Name == member.Node.ToString("x16", CultureInfo.InvariantCulture));
            if (unnamed >= 0 && members.All(member => member.Name != name))
            {
                members[unnamed] = members[unnamed] with { Name = name };
            }

            var node = members.FirstOrDefault(member => member.Name == name)?.Node
                ?? IdOf(ServerJson.Read<ChangeResult>(body).Id ?? "0");
            if (node != 0 && members.All(member => member.Node != node))
            {
                members.Add(new ServerMember(name, node, own));
            }

            return new MemberMetadata(name, node, IdOf(report.ClusterId), Token: null, members)
            {
                Created = DateTimeOffset.UtcNow,
            };
        }
        catch (Exception error) when (error is JsonException or FormatException or OverflowException)
        {
            throw new FormatException("the response is not from a Kvorum node", error);
        }
    }

    /// <exception cref="FormatException">An id or a URL is invalid.</exception>
    public static List<ServerMember> MembersOf(MembersReport report) =>
    [
        .. report.Members.Select(
            one => new ServerMember(one.Name, IdOf(one.Id), one.PeerUrl is { } url ? new Uri(url) : null)),
    ];

    private static ulong IdOf(string hex) =>
        ulong.Parse(hex, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture);

    private async Task<(MemberMetadata? Note, string Problem)> TryAsync(
        HttpClient http, Uri url, string? root, byte[] body, CancellationToken cancel)
    {
        try
        {
            using var content = new ByteArrayContent(body);
            content.Headers.ContentType = new MediaTypeHeaderValue("application/json");
            // Keep the URL's path, which is an embedded node's route prefix.
            var members = new Uri($"{root ?? url.AbsoluteUri.TrimEnd('/')}/v1/members");
            using var response = await http.PostAsync(members, content, cancel).ConfigureAwait(false);
            var responseText = await response.Content.ReadAsStringAsync(cancel).ConfigureAwait(false);
            var status = (int)response.StatusCode;
            if (response.IsSuccessStatusCode)
            {
                var own = MemberUrl.OwnPeerUrl(options);
                return (Read(responseText, options.Name, own), "");
            }

            var detail = MemberClient.DetailOf(responseText, status) + (status is 401 or 403 ? LoginAdvice : "");
            // A refused membership change may be possible soon, so it is retried.
            var isRefused = MemberClient.FieldOf(responseText, "type") == Problem.ChangeRefused.Type;
            return isRefused || status is 429 or 500 or 503
                ? (null, detail)
                : throw new IOException($"{Flag}: {url} refused node {options.Name}: {detail}");
        }
        catch (Exception error) when (error is HttpRequestException or FormatException)
        {
            return (null, MemberClient.ProblemOf(error));
        }
        catch (OperationCanceledException) when (!cancel.IsCancellationRequested)
        {
            return (null, $"no response within {ServerLimits.JoinAttemptTimeout.TotalSeconds} s");
        }
    }

    private byte[] BodyOf(Uri own) => ServerJson.ToBytes(new JsonObject
    {
        ["name"] = options.Name,
        ["peerUrl"] = own.AbsoluteUri.TrimEnd('/'),
        ["clientUrls"] = new JsonArray([.. options.AdvertiseClientUrls.Select(url => url.AbsoluteUri.TrimEnd('/'))]),
    });
}
