namespace Kvorum.Kv;

/// <summary>What is wrong (etcd v3 API, AlarmType; numbers are etcd's).</summary>
public enum AlarmKind : byte
{
    /// <summary>The state has outgrown what a node may hold: nothing is taken that makes it larger.</summary>
    SpaceExceeded = 1,

    /// <summary>The nodes do not have the same state: nothing is read or written. Watchers go on.</summary>
    Corrupt = 2,
}

/// <summary>An alarm that was raised and not lifted yet.</summary>
/// <param name="Node">Whose it is; 0 for nobody's in particular.</param>
public readonly record struct Alarm(ulong Node, AlarmKind Kind);
