using System.CommandLine;
using Kvorum.Client;
using Kvorum.Commands.Client;
using Kvorum.Server;
using Kvorum.Server.Input;
using Kvorum.Server.Security;

namespace Kvorum.Commands.Migrate;

/// <summary>The options for connecting to a migration's source, such as --from and --from-cacert.</summary>
internal sealed class SourceOptions
{
    private readonly Option<string?> _urls = Of("--from", "URLS", "Client URLs of the source's members. Required.");
    private readonly Option<string?> _trustedCa = Of("--from-cacert", "FILE", "As --cacert, for the source.");
    private readonly Option<string?> _certificate = Of("--from-cert", "FILE", "As --cert, for the source.");
    private readonly Option<string?> _key = Of("--from-key", "FILE", "As --key, for the source.");

    private readonly Option<string?> _user = Of(
        "--from-user", "NAME[:PASSWORD]",
        "A user of the source with the root role; the default of --user. [environment: KVORUM_FROM_USER]");

    private readonly Option<string?> _passwordFile = Of(
        "--from-password-file", "FILE", "File with the password of --from-user, or set KVORUM_FROM_PASSWORD.");

    public void AddTo(Command command) =>
        Array.ForEach([_urls, _trustedCa, _certificate, _key, _user, _passwordFile], command.Add);

    public KvorumClientOptions Read(ParseResult parsed, TimeSpan timeout, TlsOptions tls)
    {
        var files = new TlsFiles
        {
            TrustedCaPath = PathArgument.Read(_trustedCa.Name, parsed.GetValue(_trustedCa)),
            CertificatePath = PathArgument.Read(_certificate.Name, parsed.GetValue(_certificate)),
            KeyPath = PathArgument.Read(_key.Name, parsed.GetValue(_key)),
        };
        var endpoints = OptionText.Read(
            _urls.Name, UserInputText.Clean(parsed.GetValue(_urls) ?? ""),
            text => tls.Endpoints(parsed, text, (files.TrustedCaPath ?? files.CertificatePath) is not null));
        try
        {
            var login = LoginOptions.Resolve(
                parsed.GetValue(_user), parsed.GetValue(_passwordFile),
                name => PasswordInput.Variable(name.Replace("KVORUM_", "KVORUM_FROM_", StringComparison.Ordinal)));
            return new KvorumClientOptions
            {
                Endpoints = endpoints,
                Timeout = timeout,
                Tls = TlsClient.Open(files),
                AllowsPlaintext = true, // Tls is never null here, and the endpoints were checked above.
                CertificateSetting = "--from-cert and --from-key",
                User = login?.UserName,
                Password = login?.Password,
            };
        }
        catch (Exception e) when (e is ArgumentException or UsageException)
        {
            throw new UsageException($"In the source's options (--from-…, KVORUM_FROM_…): {e.Message}");
        }
    }

    private static Option<string?> Of(string name, string value, string description) =>
        new(name) { Description = description, HelpName = value };
}
