namespace Kvorum.Kv;

/// <summary>
/// Raises or clears an alarm (etcd v3 API, AlarmRequest) without incrementing the revision. The result's
/// <see cref="CommandResult.Count"/> is 1 if the alarm was active before the command or is active after it.
/// </summary>
internal sealed record SetAlarm(Alarm Alarm, bool IsRaised) : Command
{
    internal const CommandFlags FlagsAllowed = CommandFlags.None;

    internal override CommandKind Kind => CommandKind.SetAlarm;

    internal override CommandFlags BodyFlags => CommandFlags.None;

    internal override int BodySize => 8 + 1 + 1;

    internal override void WriteBody(ref ByteWriter output)
    {
        output.I64((long)Alarm.Node);
        output.U8((byte)Alarm.Kind);
        output.U8(IsRaised ? (byte)1 : (byte)0);
    }

    internal static SetAlarm Read(ref ByteReader input)
    {
        var node = input.U64();
        var kind = (AlarmKind)input.U8AtMost((byte)AlarmKind.Corrupt);
        if (kind == 0)
        {
            input.Fail();
        }

        return new SetAlarm(new Alarm(node, kind), input.U8AtMost(1) == 1);
    }

    internal override CommandResult Apply(KvTransaction kv)
    {
        var wasActive = kv.Alarms.Contains(Alarm);
        if (wasActive == IsRaised)
        {
            return new CommandResult(CommandStatus.Ok, kv.Revision, wasActive ? 1 : 0);
        }

        if (IsRaised && kv.Alarms.IsFull)
        {
            return new CommandResult(CommandStatus.TooManyAlarms, kv.Revision);
        }

        kv.Set(Alarm, IsRaised);
        return new CommandResult(CommandStatus.Ok, kv.Revision, 1);
    }
}
