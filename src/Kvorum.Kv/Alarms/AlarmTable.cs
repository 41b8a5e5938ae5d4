namespace Kvorum.Kv;

/// <summary>
/// The alarms that stand, and what is refused meanwhile. Part of the replicated state: every replica refuses the same
/// entries.
/// </summary>
internal sealed class AlarmTable
{
    /// <summary>The most alarms: callers may name any node.</summary>
    internal const int AlarmsMax = 1_024;

    /// <summary>By node and kind; replaced as a whole, for readers on other threads.</summary>
    private Alarm[] _alarms = [];

    private bool _isSpaceExceeded;
    private volatile bool _isCorrupt;

    /// <summary>Hears of what changes; null when nobody keeps it.</summary>
    public ChangedRecords? Changed { get; set; }

    /// <summary>By rising node, then kind. Any thread.</summary>
    public IReadOnlyList<Alarm> All => Volatile.Read(ref _alarms);

    /// <summary>Any thread.</summary>
    public bool IsCorrupt => _isCorrupt;

    public bool IsQuiet => _alarms.Length == 0;

    public bool IsFull => _alarms.Length >= AlarmsMax;

    public bool Contains(Alarm alarm) => _alarms.Contains(alarm);

    public void Raise(Alarm alarm) =>
        Replace([.. _alarms.Append(alarm).OrderBy(item => item.Node).ThenBy(item => item.Kind)]);

    public void Lift(Alarm alarm) => Replace([.. _alarms.Where(item => item != alarm)]);

    public void Clear() => Replace([]);

    /// <summary>
    /// Whether a command is refused. Leases go on living and ending whatever the alarm, and alarms can be lifted.
    /// </summary>
    public CommandStatus Check(Command command) => command switch
    {
        Put or Append or DeleteRange or Txn or Compact or LeaseGrant or LeaseRevoke or MigrationCommand
            when _isCorrupt => CommandStatus.ClusterCorrupt,
        Put or Append or LeaseGrant or Txn { HasPuts: true } or ImportRows { Rows.IsEmpty: false }
            when _isSpaceExceeded => CommandStatus.SpaceExceeded,
        _ => CommandStatus.Ok,
    };

    private void Replace(Alarm[] alarms)
    {
        _isSpaceExceeded = alarms.Any(alarm => alarm.Kind is AlarmKind.SpaceExceeded);
        _isCorrupt = alarms.Any(alarm => alarm.Kind is AlarmKind.Corrupt);
        Volatile.Write(ref _alarms, alarms);
        if (Changed is { } changed)
        {
            changed.HasAlarms = true;
        }
    }
}
