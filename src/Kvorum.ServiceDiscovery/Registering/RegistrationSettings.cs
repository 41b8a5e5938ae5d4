namespace Kvorum.Client;

/// <summary>A validated copy of the <see cref="ServiceRegistrationOptions"/> of one name.</summary>
internal sealed record RegistrationSettings(
    string Name, IReadOnlyList<ServiceUrl> Urls, string HealthTag, TimeSpan Ttl, TimeSpan DrainTime, string KeyPrefix)
{
    public const string DefaultHealthTag = "ready";

    /// <summary>Keeps an entry below <see cref="EntryFormat.EntryBytesMax"/>.</summary>
    private const int UrlsMax = 16;

    private static readonly TimeSpan TimeMax = TimeSpan.FromHours(1);

    /// <exception cref="ArgumentException">An option is invalid.</exception>
    public static RegistrationSettings From(string name, ServiceRegistrationOptions options)
    {
        ServiceNames.RequirePrefix(options.KeyPrefix, nameof(options.KeyPrefix));
        if (options.Ttl < TimeSpan.FromSeconds(1) || options.Ttl > TimeMax)
        {
            throw Invalid(nameof(options.Ttl), "1 s to 1 hour", $"{options.Ttl}");
        }

        if (options.DrainTime < TimeSpan.Zero || options.DrainTime > TimeMax)
        {
            throw Invalid(nameof(options.DrainTime), "zero to 1 hour", $"{options.DrainTime}");
        }

        if (string.IsNullOrWhiteSpace(options.HealthTag))
        {
            throw Invalid(nameof(options.HealthTag), $"a tag such as '{DefaultHealthTag}'", "none");
        }

        if (options.Urls.Count > UrlsMax)
        {
            throw Invalid(nameof(options.Urls), $"at most {UrlsMax}", $"{options.Urls.Count}");
        }

        // Text with an '@' is not quoted, because it may contain a password.
        var urls = options.Urls.Select(text => ServiceUrl.Parse(text) ?? throw Invalid(
            nameof(options.Urls),
            "http://HOST:PORT or https://HOST:PORT, with a host that callers can dial and no wildcard, user or path",
            text?.Contains('@', StringComparison.Ordinal) is true ? "a user" : Log.Quote(text)));
        return new(name, [.. urls], options.HealthTag, options.Ttl, options.DrainTime, options.KeyPrefix);

        ArgumentException Invalid(string option, string expected, string found) => new(
            $"Service '{name}': {nameof(ServiceRegistrationOptions)}.{option}: expected {expected}; found {found}.");
    }
}
