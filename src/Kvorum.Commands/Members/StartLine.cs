using Kvorum.Server.Documents;
using Kvorum.Server.Settings;

namespace Kvorum.Commands.Members;

/// <summary>Prints the 'kvorum serve' command that starts a newly added member.</summary>
internal static class StartLine
{
    public static void Print(MembersReport report, string name, Uri peerUrl)
    {
        foreach (var line in Lines(report, name, peerUrl))
        {
            Console.Error.WriteLine(line);
        }
    }

    public static IEnumerable<string> Lines(MembersReport report, string name, Uri peerUrl)
    {
        var own = MemberCalls.UrlText(peerUrl);
        var others = report.Members.Where(member => member.Name != name).ToArray();

        // Omit a member that has the new node's address, as the member being replaced may. --initial-cluster must not
        // list an address twice.
        var members = others.Where(member => member.PeerUrl is { } url && new Uri(url).Authority != peerUrl.Authority)
            .Select(member => $"{member.Name}={member.PeerUrl}")
            .Append($"{name}={own}");

        // The client port's scheme is independent of the peer port's.
        var clientScheme = others.SelectMany(member => member.ClientUrls).Select(url => url.Split(':')[0])
            .FirstOrDefault(scheme => scheme is "http" or "https", peerUrl.Scheme);
        var clientUrls = report.Find(name)?.ClientUrls is [_, ..] told
            ? string.Join(',', told)
            : $"{clientScheme}://HOST:PORT";
        var hasClientTls = clientUrls.Contains("https://", StringComparison.Ordinal);
        var hasPeerTls = peerUrl.Scheme == Uri.UriSchemeHttps;
        var isInsecure = !(hasPeerTls && hasClientTls) && !OptionCheck.IsLoopback(peerUrl);

        yield return $"If {name} is not running yet, start it with:";
        yield return $"  kvorum serve --name {name} --listen-client-urls {clientUrls} --listen-peer-urls {own} "
            + (isInsecure ? "--allow-insecure " : "")
            + $"--initial-cluster-state existing --initial-cluster {string.Join(',', members)}";
        if (hasClientTls)
        {
            yield return "Add --cert-file, --key-file and the other members' settings for client certificates.";
        }

        if (hasPeerTls)
        {
            yield return "Add --peer-cert-file, --peer-key-file and --peer-trusted-ca-file, or --peer-auto-tls with "
                + "--allow-insecure.";
        }
    }
}
