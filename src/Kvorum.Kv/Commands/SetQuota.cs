namespace Kvorum.Kv;

/// <summary>
/// Replaces the quota of a prefix or user, or removes it if no limit is given. The revision is unchanged.
/// <see cref="CommandResult.Count"/> is 1 if a quota existed. Needs <see cref="ClusterVersion.Quotas"/>, and the root
/// role while authentication is on.
/// </summary>
internal sealed record SetQuota(Quota Quota) : Command
{
    internal override CommandKind Kind => CommandKind.SetQuota;

    internal override CommandFlags BodyFlags => CommandFlags.None;

    internal override int BodySize => Quota.Encode().Length;

    internal override void WriteBody(ref ByteWriter output) => output.Bytes(Quota.Encode());

    internal static SetQuota? Read(ref ByteReader input) => Quota.Read(ref input) is { } quota ? new(quota) : null;

    internal override CommandResult Apply(KvTransaction kv)
    {
        var existed = kv.Quotas.State.Contains(Quota);
        var space = kv.ClusterVersion < ClusterVersion.Quotas ? 0 : Quota.CountMax - kv.Quotas.State.Count;
        if (!existed && Quota.HasLimit && space == 0)
        {
            return new CommandResult(CommandStatus.TooManyQuotas, kv.Revision);
        }

        kv.Set(Quota);
        return new CommandResult(CommandStatus.Ok, kv.Revision, existed ? 1 : 0);
    }
}
