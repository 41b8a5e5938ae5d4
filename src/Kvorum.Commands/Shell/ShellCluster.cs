using System.CommandLine;
using Kvorum.Client;
using Kvorum.Commands.Client;
using Kvorum.Server.Documents;

namespace Kvorum.Commands.Shell;

/// <summary>
/// The shell's connections to a cluster. Starting from the given endpoints, it discovers all members, so that it can
/// fail over to any of them. It repeats the discovery when no known member responds.
/// </summary>
internal sealed class ShellCluster(ClientOptions options, ParseResult parsed) : IDisposable
{
    /// <summary>
    /// The timeout of status queries. It is short, so that a hung node does not delay the prompt for long.
    /// </summary>
    private static readonly TimeSpan AskMax = TimeSpan.FromSeconds(2);

    /// <summary>
    /// The timeout for requests to one specific node, such as the node that the 'use' command selected.
    /// </summary>
    private static readonly TimeSpan UsedNodeMax = TimeSpan.FromSeconds(3);

    private readonly IReadOnlyList<Uri> _given = options.Endpoints(parsed);
    private readonly Dictionary<string, KvorumClient> _alone = new(StringComparer.Ordinal);
    private Uri[] _endpoints = [];
    private KvorumClient? _all;

    /// <summary>The status of the cluster's nodes from the most recent <c>FindAsync</c> call.</summary>
    public ClusterView View { get; private set; } = new([], null);

    /// <summary>The name of the node that the 'use' command selected for all calls; null for any node.</summary>
    public string? Used { get; private set; }

    /// <summary>Fetches the status of all nodes, and records newly discovered endpoints.</summary>
    public async Task<ClusterView> FindAsync(CancellationToken cancel)
    {
        var known = _endpoints.Length > 0 ? _endpoints : _given;
        using var client = options.Open(parsed, known, AskMax);
        var view = await ClusterView.AskAsync(client, known, AskMax, cancel).ConfigureAwait(false);
        var found = view.Answered.Select(node => node.Endpoint).OfType<Uri>();
        Uri[] endpoints = [.. known.Concat(found).DistinctBy(url => url.Authority)];
        if (endpoints.Length > _endpoints.Length)
        {
            _endpoints = endpoints;
            _all?.Dispose();
            _all = null;
        }

        View = view;
        return view;
    }

    /// <summary>
    /// Fetches the cluster's status for display. If a node cannot be reached directly, its report is fetched through
    /// another node.
    /// </summary>
    public async Task<ClusterView> StatusAsync(CancellationToken cancel) =>
        await RelayedStatus.AddAsync(await FindAsync(cancel).ConfigureAwait(false), All(), AskMax, cancel)
            .ConfigureAwait(false);

    /// <summary>Directs later calls to the named node, or to any node if the name is null.</summary>
    /// <returns>False if no node of that name responds.</returns>
    public async Task<bool> UseAsync(string? name, CancellationToken cancel)
    {
        var view = name is null ? View : await FindAsync(cancel).ConfigureAwait(false);
        if (name is not null && !view.Answered.Any(node => node.Name == name))
        {
            return false;
        }

        Used = name;
        return true;
    }

    /// <summary>
    /// Makes a call with failover. It tries the node selected by 'use', then all known nodes, and then newly discovered
    /// ones. It retries only after an "unavailable" error, which guarantees that the call had no effect.
    /// </summary>
    public async Task<T> CallAsync<T>(Func<KvorumClient, Task<T>> call, CancellationToken cancel)
    {
        if (Used is { } name && View.Answered.FirstOrDefault(node => node.Name == name) is { } node)
        {
            try
            {
                return await call(Alone(node)).ConfigureAwait(false);
            }
            catch (KvorumUnavailableException)
            {
                Used = null;
                Console.Error.WriteLine($"{name} is unavailable; using any node.");
            }
        }

        try
        {
            return await call(All()).ConfigureAwait(false);
        }
        catch (KvorumUnavailableException)
        {
            var known = _endpoints.Length;
            await FindAsync(cancel).ConfigureAwait(false);
            if (_endpoints.Length == known)
            {
                throw;
            }

            return await call(All()).ConfigureAwait(false);
        }
    }

    /// <summary>The shared client, which fails over between all known nodes.</summary>
    public KvorumClient All() => _all ??= Open();

    /// <summary>Creates a client for all known nodes, which the caller must dispose.</summary>
    public KvorumClient Open() =>
        options.Open(parsed, _endpoints.Length > 0 ? _endpoints : _given, options.Timeout(parsed));

    /// <summary>Returns a cached client that uses only the given node.</summary>
    public KvorumClient Alone(NodeReport node)
    {
        var endpoint = node.Endpoint ?? throw new ArgumentException("Expected a node with a client URL.", nameof(node));
        if (!_alone.TryGetValue(endpoint.Authority, out var link))
        {
            link = options.Open(parsed, [endpoint], UsedNodeMax);
            _alone.Add(endpoint.Authority, link);
        }

        return link;
    }

    public void Dispose()
    {
        _all?.Dispose();
        foreach (var link in _alone.Values)
        {
            link.Dispose();
        }
    }
}
