using Kvorum.Kv;
using Kvorum.Node;

namespace Kvorum.Server;

/// <summary>The cluster rejected the command and changed nothing; <see cref="Status"/> gives the reason.</summary>
public sealed class CommandRefusedException(CommandStatus status) : KvorumException(status switch
{
    CommandStatus.SpaceExceeded =>
        "Alarm NOSPACE: writes fail until there is room again; 'kvorum doctor' says what to do.",
    CommandStatus.ClusterCorrupt => "Alarm CORRUPT: requests fail until the alarm is cleared.",
    CommandStatus.Migrating => new MigratingException().Message,
    _ => $"The command was refused: {status}. Nothing was changed.",
})
{
    /// <summary>The reason for the rejection.</summary>
    public CommandStatus Status { get; } = status;

    public override bool IsSafeToRetry => true;
}
