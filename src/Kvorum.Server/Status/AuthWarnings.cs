using Kvorum.Server.Features;
using Kvorum.Server.Requests;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Status;

/// <summary>
/// Builds the status field that warns of ways to bypass or weaken authentication. The field is absent while
/// authentication is off.
/// </summary>
internal static class AuthWarnings
{
    public static string[]? Of(ServerContext context, IEnumerable<IFeature> features)
    {
        if (!context.Gate.Auth.IsEnabled)
        {
            return null;
        }

        var options = context.Options;
        (string Code, bool Applies)[] warnings =
        [
            ("peer-port-open", options.PeerTls.TrustedCaPath is null || options.ListenPeerUrls.Any(IsClearText)),
            ("peer-ca-shared", context.AdmitsClientsAsPeers()),
            .. features.Select(feature => feature.AuthWarning).OfType<string>().Select(code => (code, true)),
            ("credentials-in-clear-text",
                options.ListenClientUrls.Concat(options.ClientPort.HttpUrls)
                    .Any(url => IsClearText(url) && !OptionCheck.IsLoopback(url))),
            ("audit-log-failing", context.Gate.Audit is { IsFailing: true }),
            ("embedded-code-trusted", options.IsEmbedded),
        ];
        return [.. warnings.Where(warning => warning.Applies).Select(warning => warning.Code)];
    }

    private static bool IsClearText(Uri url) => !SocketUrl.IsSecure(url);
}
