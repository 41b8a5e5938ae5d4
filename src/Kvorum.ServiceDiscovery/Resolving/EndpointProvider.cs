using System.Net;
using Microsoft.Extensions.ServiceDiscovery;

namespace Kvorum.Client;

/// <summary>
/// Answers one query from memory. It never throws, because Microsoft's resolver would then fail requests although it
/// has an older list.
/// </summary>
/// <param name="loaded">Completes when the first load has succeeded or failed.</param>
/// <param name="schemes">The acceptable schemes in order of preference; null for any.</param>
internal sealed class EndpointProvider(
    ListedService service, Task loaded, string name, IReadOnlyList<string>? schemes, string query)
    : IServiceEndpointProvider
{
    public async ValueTask PopulateAsync(IServiceEndpointBuilder endpoints, CancellationToken cancellationToken)
    {
        if (endpoints.Endpoints.Count > 0)
        {
            service.ReportOverride();
            return;
        }

        await loaded.WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        var (urls, changed) = service.Read(name);
        endpoints.AddChangeToken(changed); // An empty answer needs it too, or it would never be refreshed.
        foreach (var url in Choose(urls).Distinct())
        {
            var endpoint = ServiceEndpoint.Create(
                url.Scheme is null ? new DnsEndPoint(url.Host, url.Port) : new UriEndPoint(new Uri(url.ToString())));
            endpoint.Features.Set<IServiceEndpointProvider>(this);
            endpoints.Endpoints.Add(endpoint);
        }

        if (endpoints.Endpoints.Count == 0 && !cancellationToken.IsCancellationRequested)
        {
            service.ReportEmpty(query);
        }
    }

    public ValueTask DisposeAsync() => ValueTask.CompletedTask;

    public override string ToString() => "Kvorum";

    /// <summary>
    /// The URLs of the first scheme that any instance has. An address without a scheme gets the preferred one.
    /// </summary>
    private IEnumerable<ServiceUrl> Choose(IReadOnlyList<ServiceUrl> urls)
    {
        if (schemes is null)
        {
            return urls;
        }

        var preferred = schemes is [var first, ..] ? first : null;
        var byScheme = urls.Select(url => url with { Scheme = url.Scheme ?? preferred })
            .ToLookup(url => url.Scheme, StringComparer.OrdinalIgnoreCase);
        return schemes.FirstOrDefault(byScheme.Contains) is { } scheme ? byScheme[scheme] : [];
    }
}
