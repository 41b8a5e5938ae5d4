using System.CommandLine;
using System.Net.Security;
using Kvorum.Server;

namespace Kvorum.Commands.Client;

/// <summary>The TLS options for https:// endpoints, named as in etcdctl.</summary>
internal sealed class TlsOptions
{
    private readonly Option<string?> _trustedCa = Of("--cacert",
        "Trusted CA certificates (PEM), instead of the system's.");

    private readonly Option<string?> _certificate = Of("--cert", "Client certificate (PEM).");

    private readonly Option<string?> _key = Of("--key", "Client private key (PEM).");

    public void AddTo(Command command)
    {
        command.Add(_trustedCa);
        command.Add(_certificate);
        command.Add(_key);
    }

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
