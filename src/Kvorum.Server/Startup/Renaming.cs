using Kvorum.Node;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kvorum.Server;

/// <summary>
/// A start with another name on a node's directory renames the member, as in etcd. The node keeps its id, and
/// <see cref="MembershipWatch"/> publishes the name.
/// </summary>
internal static class Renaming
{
    /// <summary>Returns the member's metadata under its new name, without saving it.</summary>
    /// <exception cref="IOException">Another member has the name, or the directory cannot be opened.</exception>
    public static async Task<MemberNote> DecideAsync(
        ServerOptions options, MemberNote note, StartLock held, ILogger logger)
    {
        if (note.Name == options.Name)
        {
            return note;
        }

        var settings = NodeSettings.Of(options with { Name = note.Name }, note) with { TakeOverLock = held.Lend };
        var names = await NamesAsync(settings, note).ConfigureAwait(false);
        if (names.Contains(options.Name))
        {
            throw new IOException(
                $"{options.DataPath}: expected the data of node {options.Name}, found that of node {note.Name} (id "
                + $"{note.Node:x16}) of cluster {note.ClusterId:x16}. It cannot be renamed, because another member is "
                + $"named {options.Name}. Each node needs its own data directory; to run as that node, use --name "
                + $"{note.Name}.");
        }

        // The note may still list a former member of that name.
        var members = note.Members.Select(member => member.Node == note.Node ? member.RenamedTo(options.Name)
            : member.Name == options.Name ? member.RenamedTo(member.Node.ToString("x16", null))
            : member);
        logger.Renamed(note.Name, options.Name);
        return note with { Name = options.Name, Members = [.. members] };
    }

    /// <summary>The other members' names in the log. No peer is contacted: the start may be a mistake.</summary>
    private static async Task<string?[]> NamesAsync(NodeOptions settings, MemberNote note)
    {
        var node = await Task
            .Run(() => KvorumNode.Open(settings, new NoTransport(), TimeProvider.System, NullLoggerFactory.Instance))
            .ConfigureAwait(false);
        await using var _ = node.ConfigureAwait(false);
        var noted = note.Members.Where(member => member.Node != note.Node)
            .ToDictionary(member => member.Node, member => member.Name);
        return node.Status.Members is { Count: > 0 } members
            ? [.. members.Where(member => member.Node != note.Node)
                .Select(member => member.Address?.Name ?? noted.GetValueOrDefault(member.Node))]
            : [.. noted.Values];
    }

    private sealed class NoTransport : ITransport
    {
        public bool CarriesVersions => true;

        public void Start(PeerGate gate)
        {
        }

        public void Send(ulong peer, ReadOnlySpan<byte> frame)
        {
        }

        public void Reset(ulong peer)
        {
        }

        public void SetPeers(IReadOnlyList<MemberAddress> peers)
        {
        }

        public ValueTask StopAsync() => default;
    }
}
