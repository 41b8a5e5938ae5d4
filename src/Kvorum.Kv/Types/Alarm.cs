namespace Kvorum.Kv;

/// <summary>The type of an alarm (etcd v3 API, AlarmType, with etcd's numbers).</summary>
internal enum AlarmKind : byte
{
    /// <summary>
    /// The state exceeds a node's storage limit (etcd's NOSPACE). Writes that would enlarge it are refused.
    /// </summary>
    SpaceExceeded = 1,

    /// <summary>The nodes' states have diverged. Reads and writes are refused, but watches continue.</summary>
    Corrupt = 2,
}

/// <summary>An active alarm.</summary>
/// <param name="Node">The id of the affected node; 0 for no particular node.</param>
internal readonly record struct Alarm(ulong Node, AlarmKind Kind);
