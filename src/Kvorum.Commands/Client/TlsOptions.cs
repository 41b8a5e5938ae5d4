using System.CommandLine;
using System.Net.Security;
using Kvorum.Commands.Serve;
using Kvorum.Server;
using Kvorum.Server.Input;
using Kvorum.Server.Security;

namespace Kvorum.Commands.Client;

/// <summary>The TLS options for https:// endpoints, named as in etcdctl.</summary>
internal sealed class TlsOptions
{
    private const string PlaintextVariable = "KVORUM_ALLOW_PLAINTEXT";

    private readonly Option<string?> _trustedCa = Of("--cacert",
        "Trusted CA certificates (PEM), instead of the system's.");

    private readonly Option<string?> _certificate = Of("--cert", "Client certificate (PEM).");

    private readonly Option<string?> _key = Of("--key", "Client private key (PEM).");

    private readonly Option<bool> _allowsPlaintext = new("--allow-plaintext")
    {
        Description = $"Allow http:// endpoints beside --cacert or --cert. [environment: {PlaintextVariable}]",
    };

    public void AddTo(Command command)
    {
        command.Add(_trustedCa);
        command.Add(_certificate);
        command.Add(_key);
        command.Add(_allowsPlaintext);
    }

    /// <summary>Parses endpoints. Whoever gives certificates expects TLS, so http:// must then be asked for.</summary>
    /// <param name="hasCertificates">Whether a CA or client certificate is given for these endpoints.</param>
    /// <exception cref="FormatException">The message says what was expected.</exception>
    public IReadOnlyList<Uri> Endpoints(ParseResult parsed, string text, bool hasCertificates)
    {
        var endpoints = SettingText.Endpoints(text, hasCertificates);
        return hasCertificates && endpoints.Any(url => url.Scheme == Uri.UriSchemeHttp) && !AllowsPlaintext(parsed)
            ? throw new FormatException("only https:// with a CA or a certificate, or else --allow-plaintext")
            : endpoints;
    }

    public bool AllowsPlaintext(ParseResult parsed) => parsed.GetValue(_allowsPlaintext)
        || (UserInputText.Clean(Environment.GetEnvironmentVariable(PlaintextVariable) ?? "") is [_, ..] text
            && OptionText.Read(PlaintextVariable, text, SettingText.Boolean));

    /// <exception cref="UsageException">A certificate or key file is missing or invalid.</exception>
    public SslClientAuthenticationOptions Read(ParseResult parsed, string? trustedCaDefault = null)
    {
        try
        {
            return TlsClient.Open(new TlsFiles
            {
                TrustedCaPath = TextOf(parsed, _trustedCa) ?? trustedCaDefault,
                CertificatePath = TextOf(parsed, _certificate),
                KeyPath = TextOf(parsed, _key),
            });
        }
        catch (ArgumentException e)
        {
            throw new UsageException(e.Message);
        }
    }

    /// <summary>
    /// Whether a CA or client certificate is given. If so, an endpoint without a scheme defaults to https, as in
    /// etcdctl.
    /// </summary>
    public bool IsGiven(ParseResult parsed) => (TextOf(parsed, _trustedCa) ?? TextOf(parsed, _certificate)) is not null;

    private static string? TextOf(ParseResult parsed, Option<string?> option)
    {
        var variable = Environment.GetEnvironmentVariable(VariableOf(option.Name)) ?? "";
        return PathArgument.Read(
            option.Name, parsed.GetValue(option) ?? (UserInputText.Clean(variable).Length > 0 ? variable : null));
    }

    private static string VariableOf(string flag) => $"KVORUM_{flag.TrimStart('-').ToUpperInvariant()}";

    private static Option<string?> Of(string flag, string description) => new(flag)
    {
        Description = $"{description} [environment: {VariableOf(flag)}]",
        HelpName = "FILE",
    };
}
