using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Documents;
using Kvorum.Server.Health;
using Kvorum.Server.Load;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Opening;

/// <summary>Builds a node's options from the server's options and the member's metadata.</summary>
internal static class NodeSettings
{
    public static NodeOptions Of(ServerOptions options, MemberMetadata metadata)
    {
        var tick = ServerLimits.TickInterval;
        var node = options.Node with
        {
            Name = options.Name,
            Node = metadata.Node,
            ClusterId = metadata.ClusterId,
            Voters = metadata.IsJoined ? [] : [.. metadata.Members.Select(member => member.Node)],
            InitialMembers =
            [
                .. metadata.Members.Select(member => new MemberAddress(
                    member.Node, member.InitialName ?? member.Name, member.PeerUrl?.AbsoluteUri.TrimEnd('/') ?? "",
                    [])),
            ],
            IsJoining = metadata.IsJoined,
            UsedRevision = metadata.UsedRevision,
            DataPath = options.DataPath,
            TickInterval = tick,
            HeartbeatTicks = (int)(options.HeartbeatInterval / tick),
            ElectionTicks = (int)(options.ElectionTimeout / tick),
            MemoryBytesMax = options.HeapBytes,
            Sizing = ProcessMemory.Of(options)?.NewSizing(
                options.HeapBytes, hasDefaultQuota: options is { Engine: null, EngineBytesMax: null }),
            OpenEngine = options.Engine is { } engine
                ? () => engine.Open(new EngineOwner(options.DataPath, metadata.ClusterId, metadata.Node))
                : MemoryEngine.Create,
            EngineBytesMax = options.EngineBytesMax
                ?? (options.Engine is null ? ServerLimits.EngineBytesDefault : long.MaxValue),
            ReducesQuota = options.Engine is null,
            MachineShareBytes = options is { LocalNodes: > 1, Engine: null, EngineBytesMax: null }
                ? ServerLimits.MachineShareOf(ProcessMemory.HighLoadBytes, options.LocalNodes)
                : long.MaxValue,
            FreeDiskBytes = () => DataDisk.FreeBytes(options.DataPath),
            RoundTripInterval = ServerLimits.RoundTripInterval,
            Limits = RequestLimits.Of(options).Commands,
            FairTimeoutMin = TimeSpan.FromTicks(
                Math.Min((options.RequestTimeout / 2).Ticks, options.Node.FairTimeoutMin.Ticks)),
        };
        return options.Features.Aggregate(node, (configured, feature) => feature.Configure(configured));
    }
}
