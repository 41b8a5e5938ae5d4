using System.CommandLine;
using Kvorum.Client;
using Kvorum.Commands.Client;
using Kvorum.Server.Doctor;

namespace Kvorum.Commands.Shell;

/// <summary>
/// The nodes as the shell knows them. It learns of all from those it was told, so that a call finds another one when
/// one dies, and looks again when none answers.
/// </summary>
internal sealed class ShellCluster(ClientOptions options, ParseResult parsed) : IDisposable
{
    /// <summary>For what is said beside an answer: a node that hangs must not hold up a prompt for long.</summary>
    private static readonly TimeSpan AskMax = TimeSpan.FromSeconds(2);

    /// <summary>How long the node chosen by 'use' may take before the others are asked.</summary>
    private static readonly TimeSpan UsedNodeMax = TimeSpan.FromSeconds(3);

    private readonly IReadOnlyList<Uri> _given = options.Endpoints(parsed);
    private readonly Dictionary<string, KvorumClient> _alone = new(StringComparer.Ordinal);
    private Uri[] _endpoints = [];
    private KvorumClient? _all;

    /// <summary>As it was when it was last asked for.</summary>
    public ClusterView View { get; private set; } = new([], null);

    /// <summary>The node all calls go to; null for any.</summary>
    public string? Used { get; private set; }

    /// <summary>Asks all nodes how they are, and notes where they are.</summary>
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

        return View = view;
    }

    /// <summary>For display: also the status of nodes that only another node can reach.</summary>
    public async Task<ClusterView> StatusAsync(CancellationToken cancel) =>
        await RelayedStatus.AddAsync(await FindAsync(cancel).ConfigureAwait(false), All(), AskMax, cancel)
            .ConfigureAwait(false);

    /// <summary>Sends what follows to one node.</summary>
    /// <returns>False when no node of that name answers.</returns>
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
    /// Makes a call. When surely nothing was changed because nobody could serve it, it is made again: by all nodes
    /// instead of the one in use, or by those that were found meanwhile.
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
                await Console.Error.WriteLineAsync($"{name} is unavailable; using any node.")
                    .ConfigureAwait(false);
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

    /// <summary>Connections to all nodes; each call finds one that serves it.</summary>
    public KvorumClient All() => _all ??= Open();

    /// <summary>The same, owned by the caller.</summary>
    public KvorumClient Open() =>
        options.Open(parsed, _endpoints.Length > 0 ? _endpoints : _given, options.Timeout(parsed));

    /// <summary>Connections to one node only.</summary>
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
