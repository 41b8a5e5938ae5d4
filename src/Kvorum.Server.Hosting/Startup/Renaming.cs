using Kvorum.Node;
using Kvorum.Server.Cluster;
using Kvorum.Server.Documents;
using Kvorum.Server.Opening;
using Kvorum.Server.Settings;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kvorum.Server.Hosting.Startup;

/// <summary>
/// Renames a member that is started on its data directory with a different --name, as etcd does. The node keeps its id,
/// and <see cref="AddressPublisher"/> publishes the new name.
/// </summary>
internal static class Renaming
{
    /// <summary>Returns the member's metadata under its new name, without saving it.</summary>
    /// <exception cref="IOException">Another member has the name, or the directory cannot be opened.</exception>
    public static async Task<MemberMetadata> DecideAsync(
        ServerOptions options, MemberMetadata metadata, StartLock held, ILogger logger)
    {
        if (metadata.Name == options.Name)
        {
            return metadata;
        }

        var settings = NodeSettings.Of(options with { Name = metadata.Name }, metadata) with
        {
            TakeOverLock = held.Lend,
        };
        var names = await NamesAsync(settings, metadata).ConfigureAwait(false);
        if (names.Contains(options.Name))
        {
            throw new IOException(
                $"{options.DataPath}: expected the data of node {options.Name}, found that of node {metadata.Name} (id "
                + $"{metadata.Node:x16}) of cluster {metadata.ClusterId:x16}. It cannot be renamed, because another "
                + $"member is named {options.Name}. Each node needs its own data directory; to run as that node, use "
                + $"--name {metadata.Name}.");
        }

        // member.json may still list a removed member under the name that this node is taking. Give that member its
        // hexadecimal id as its name, so that names stay unique.
        var members = metadata.Members.Select(member => member.Node == metadata.Node ? member.RenamedTo(options.Name)
            : member.Name == options.Name ? member.RenamedTo(member.Node.ToString("x16", null))
            : member);
        logger.Renamed(metadata.Name, options.Name);
        return metadata with { Name = options.Name, Members = [.. members] };
    }

    /// <summary>
    /// Reads the other members' names from the local log. It contacts no peer, because the node may have been started
    /// on this directory by mistake.
    /// </summary>
    private static async Task<string?[]> NamesAsync(NodeOptions settings, MemberMetadata metadata)
    {
        var node = await Task
            .Run(() => KvorumNode.Open(settings, new NoTransport(), TimeProvider.System, NullLoggerFactory.Instance))
            .ConfigureAwait(false);
        await using var _ = node.ConfigureAwait(false);
        var noted = metadata.Members.Where(member => member.Node != metadata.Node)
            .ToDictionary(member => member.Node, member => member.Name);
        return node.Status.Members is { Count: > 0 } members
            ? [.. members.Where(member => member.Node != metadata.Node)
                .Select(member => member.Address?.Name ?? noted.GetValueOrDefault(member.Node))]
            : [.. noted.Values];
    }

    private sealed class NoTransport : ITransport
    {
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
