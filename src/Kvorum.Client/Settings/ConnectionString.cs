using System.Data.Common;
using System.Net.Security;
using Kvorum.Protocol.Units;

namespace Kvorum.Client;

/// <summary>Reads the format of <see cref="KvorumClientOptions.Parse"/>.</summary>
internal sealed class ConnectionString
{
    private const int CharactersMax = 16 * 1024;
    private const int DurationSecondsMax = 24 * 60 * 60;
    private const string Malformed =
        "Expected Key=Value pairs separated by semicolons. Quote a value that contains a semicolon.";

    private readonly DbConnectionStringBuilder _values = [];

    private ConnectionString(string text)
    {
        if (text.Length > CharactersMax)
        {
            throw new ArgumentException($"Expected at most {CharactersMax} characters, found {text.Length}.");
        }

        text = text.Trim();
        text = text is ['"', .., '"'] or ['\'', .., '\''] ? text[1..^1] : text;
        try
        {
            _values.ConnectionString = text.Split(';')[0].Contains('=') ? text : $"Endpoints={text}";
        }
        catch (ArgumentException e)
        {
            throw new ArgumentException(Malformed, e);
        }

        var keys = ClusterAddress.Keys;
        if (_values.Keys.Cast<string>().Except(keys, StringComparer.OrdinalIgnoreCase).FirstOrDefault() is { } key)
        {
            var expected = $"expected one of {string.Join(", ", keys)}";
            var beforePassword = text.IndexOf("Password", StringComparison.OrdinalIgnoreCase) is >= 0 and var at
                ? text[..(at + "Password".Length)]
                : text;

            // If the unknown key comes after the Password setting, leave it out of the message, because it may be part
            // of the password.
            throw new ArgumentException(
                key.Contains(';') ? Malformed
                : beforePassword.Contains(key, StringComparison.OrdinalIgnoreCase) ? $"Unknown key '{key}'; {expected}."
                : $"Unknown key after Password; {expected}. Quote a value that contains a semicolon.");
        }
    }

    public static KvorumClientOptions Parse(string text)
    {
        var values = new ConnectionString(text);
        var tls = values.ReadTls();
        var options = new KvorumClientOptions
        {
            Endpoints = values.ReadEndpoints(tls is not null),
            User = values.Find("User"),
            Password = values.Find("Password"),
            Tls = tls,
            AllowsPlaintext = values.ReadSwitch("AllowsPlaintext") ?? false,
        };
        options = options with
        {
            Timeout = values.ReadDuration("Timeout", TimeSpan.FromMilliseconds(1)) ?? options.Timeout,
            PingInterval = values.ReadDuration("PingInterval", TimeSpan.FromSeconds(1)) ?? options.PingInterval,
            RefusesChangedValues = values.ReadSwitch("RefusesChangedValues") ?? options.RefusesChangedValues,
        };
        options.Validate();
        return options;
    }

    private string? Find(string key) => _values.TryGetValue(key, out var value) ? (string)value : null;

    /// <summary>
    /// Returns a setting's value, after checking that it is safe to show in error messages. It throws for a value that
    /// contains '=': if a separator was mistyped, that value includes the following settings, and possibly the
    /// password.
    /// </summary>
    private string? FindQuotable(string key, bool isPath = false)
    {
        var text = Find(key);
        return text is not null && text.Contains('=') && !(isPath && File.Exists(text))
            ? throw new ArgumentException(
                $"{key}: expected {(isPath ? "an existing file" : "one value")}, found text with '='. Separate "
                + "settings with semicolons.")
            : text;
    }

    private IReadOnlyList<Uri> ReadEndpoints(bool hasTls)
    {
        // Check for '=' and '@' first, because later errors quote the endpoint, and such text may contain a password.
        var text = Find("Endpoints") ?? "";
        if (text.AsSpan().ContainsAny('=', '@'))
        {
            throw new ArgumentException(
                "Endpoints: expected only URLs, found '=' or '@'. Append other settings as ;User=NAME;Password=TEXT.");
        }

        return KvorumClientOptions.ParseUrls(text, hasTls ? Uri.UriSchemeHttps : Uri.UriSchemeHttp);
    }

    private SslClientAuthenticationOptions? ReadTls()
    {
        var authority = FindQuotable("CaCert", isPath: true);
        var certificate = FindQuotable("Cert", isPath: true);
        var key = FindQuotable("Key", isPath: true);
        var hasFiles = (authority ?? certificate ?? key) is not null;
        var isOn = ReadSwitch("Tls") ?? hasFiles;
        if (hasFiles && !isOn)
        {
            throw new ArgumentException("Tls: expected true with CaCert, Cert or Key, found false.");
        }

        if (key is not null && certificate is null)
        {
            throw new ArgumentException("Cert: expected the certificate that belongs to Key, found none.");
        }

        return isOn ? KvorumTls.Read(("CaCert", authority), ("Cert", certificate), ("Key", key)) : null;
    }

    private bool? ReadSwitch(string key) => FindQuotable(key) is not { } text ? null
        : bool.TryParse(text, out var isOn) ? isOn
        : throw new ArgumentException($"{key}: expected true or false, found '{text}'.");

    private TimeSpan? ReadDuration(string key, TimeSpan min)
    {
        if (FindQuotable(key) is not { } text)
        {
            return null;
        }

        try
        {
            const decimal Max = (decimal)DurationSecondsMax * Quantity.Second;
            return Quantity.Milliseconds(text, Quantity.Second, Max) is { } read and <= Max
                && read >= (decimal)min.TotalMilliseconds
                    ? TimeSpan.FromMilliseconds((double)read)
                    : throw new FormatException(
                        $"{min.TotalMilliseconds} ms to 24 hours, such as 1500ms, 5s or 00:00:05");
        }
        catch (FormatException e)
        {
            throw new ArgumentException($"{key}: expected {e.Message}, found '{text}'.", e);
        }
    }
}
