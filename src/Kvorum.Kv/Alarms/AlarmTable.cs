namespace Kvorum.Kv;

/// <summary>
/// Holds the active alarms and decides which commands they block. It is part of the replicated state, so every replica
/// refuses the same entries.
/// </summary>
internal sealed class AlarmTable
{
    /// <summary>
    /// The maximum number of alarms. It is needed because a caller can raise an alarm for any node id.
    /// </summary>
    internal const int AlarmsMax = 1_024;

    /// <summary>Sorted by node and kind. The array is copied on write, because other threads read it.</summary>
    private Alarm[] _alarms = [];

    private bool _isSpaceExceeded;
    private volatile bool _isCorrupt;

    /// <summary>
    /// Tracks whether the alarms have changed and must be written to the storage engine; null if the engine does not
    /// persist them.
    /// </summary>
    public ChangedRecords? Changed { get; set; }

    /// <summary>The active alarms, sorted by node and then kind. Thread-safe.</summary>
    public IReadOnlyList<Alarm> All => Volatile.Read(ref _alarms);

    /// <summary>Whether a corruption alarm is active. Thread-safe.</summary>
    public bool IsCorrupt => _isCorrupt;

    public bool IsEmpty => _alarms.Length == 0;

    public bool IsFull => _alarms.Length >= AlarmsMax;

    public bool Contains(Alarm alarm) => _alarms.Contains(alarm);

    public void Raise(Alarm alarm) =>
        Replace([.. _alarms.Append(alarm).OrderBy(item => item.Node).ThenBy(item => item.Kind)]);

    public void Disarm(Alarm alarm) => Replace([.. _alarms.Where(item => item != alarm)]);

    public void Clear() => Replace([]);

    /// <summary>
    /// Returns the status with which the active alarms refuse a command, or Ok. No alarm blocks lease renewal, lease
    /// expiry or the clearing of alarms.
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
