using Kvorum.Kv;
using Kvorum.Node;

namespace Kvorum.Server;

/// <summary>The node's identity, and the options that are derived from the server's.</summary>
internal static class NodeSettings
{
    public static NodeOptions Of(ServerOptions options, MemberNote note)
    {
        var tick = ServerLimits.TickInterval;
        return options.CopyTo(new NodeOptions
        {
            Name = options.Name,
            Node = note.Node,
            ClusterId = note.ClusterId,
            Voters = note.IsJoined ? [] : [.. note.Members.Select(member => member.Node)],
            InitialMembers =
            [
                .. note.Members.Select(member => new MemberAddress(
                    member.Node, member.InitialName ?? member.Name, member.PeerUrl?.AbsoluteUri.TrimEnd('/') ?? "",
                    [])),
            ],
            IsJoining = note.IsJoined,
            DataPath = options.DataPath,
            TickInterval = tick,
            HeartbeatTicks = (int)(options.HeartbeatInterval / tick),
            ElectionTicks = (int)(options.ElectionTimeout / tick),
            MemoryBytesMax = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes,
            OpenEngine = options.Engine is { } engine
                ? () => engine.Open(new EngineOwner(options.DataPath, note.ClusterId, note.Node))
                : MemoryEngine.Create,
            EngineBytesMax = options.EngineBytesMax
                ?? (options.Engine is null ? ServerLimits.EngineBytesDefault : long.MaxValue),
            ReducesQuota = options.Engine is null,
            FreeDiskBytes = () => DataDisk.FreeBytes(options.DataPath),
            RoundTripInterval = ServerLimits.RoundTripInterval,
            Limits = RequestLimits.Of(options).Commands,
        });
    }
}
