using Microsoft.AspNetCore.Http;

namespace Kvorum.Client;

/// <summary>Derives the URLs of an entry from the options and the server's listeners.</summary>
internal static class AdvertisedUrls
{
    /// <param name="listeners">The server's addresses after it has started, when they have their real ports.</param>
    /// <exception cref="InvalidOperationException">An address is unusable or ambiguous.</exception>
    public static IReadOnlyList<ServiceUrl> Of(RegistrationSettings settings, IReadOnlyList<string> listeners)
    {
        var sockets = listeners.Select(BindingAddress.Parse)
            .Where(listener => !listener.IsUnixPipe && !listener.IsNamedPipe)
            .ToLookup(listener => listener.Scheme.ToLowerInvariant());
        if (settings.Urls.Count > 0)
        {
            return [.. settings.Urls.Select(url => url.Port > 0 ? url : url with { Port = PortOf(url.Scheme) })];
        }

        return sockets.Count > 0
            ? [.. sockets.Select(scheme => ListenerOf(scheme.Key))]
            : throw Failure("a TCP listener", "Listen on one, or name a proxy in front of it", "\"http://HOST:PORT\"");

        int PortOf(string? scheme) =>
            sockets[scheme ?? ""].Select(listener => listener.Port).Distinct().ToList() is [var only]
                ? only
                : throw Failure(
                    $"exactly one port with the scheme {scheme}", "Name the port that callers dial",
                    $"\"{scheme}://HOST:PORT\"");

        ServiceUrl ListenerOf(string scheme)
        {
            var port = PortOf(scheme);
            return sockets[scheme].Select(listener => ServiceUrl.Parse($"{scheme}://{listener.Host}:{port}"))
                .FirstOrDefault(url => url is not null)
                ?? throw Failure(
                    "an address that callers can dial, not a wildcard", "Name the host, with port 0 for the listener's",
                    $"$\"{scheme}://{{System.Net.Dns.GetHostName()}}:0\"");
        }

        InvalidOperationException Failure(string expected, string remedy, string url) => new(
            $"Service '{settings.Name}': expected {expected}; the server listens on "
            + $"{(listeners.Count > 0 ? string.Join(", ", listeners) : "nothing")}. {remedy}: "
            + $"AddKvorumRegistration(\"{settings.Name}\", options => options.Urls.Add({url})).");
    }
}
