namespace Kvorum.Kv;

/// <summary>
/// Seeded bugs of this project, one of which a build made with -p:Mutants=true can switch on, so that the simulator can
/// prove it finds them.
/// </summary>
/// <remarks>The numbers are those of docs/internals/simulator.md, "Mutants". They stay, whatever is added.</remarks>
internal static class KvMutants
{
    /// <summary>36: leaves client sessions out of snapshots (etcd #14571).</summary>
    internal static bool SnapshotWithoutSessions => Raft.RaftMutants.Active == 36;

    /// <summary>38: drops the answers of sessions when it restores a snapshot.</summary>
    internal static bool SessionsForgottenOnRestore => Raft.RaftMutants.Active == 38;

    /// <summary>40: lets the order of a hash table decide what a transaction does first.</summary>
    internal static bool NonDeterministicApply => Raft.RaftMutants.Active == 40;

    /// <summary>41: counts a revision for a change that failed, used twice after a restart (etcd #13766).</summary>
    internal static bool RevisionReused => Raft.RaftMutants.Active == 41;

    /// <summary>42: drops a delete at the very revision that is compacted (etcd #18089, #19179).</summary>
    internal static bool CompactionDropsDelete => Raft.RaftMutants.Active == 42;

    /// <summary>
    /// 47: judges a transaction's read at an old revision by what is published, not by what is applied (etcd #18667).
    /// </summary>
    internal static bool CompactedAsPublished => Raft.RaftMutants.Active == 47;

    /// <summary>48: ends a lease whatever was renewed since, and whoever leads by now.</summary>
    internal static bool LeaseEndUnchecked => Raft.RaftMutants.Active == 48;

    /// <summary>54: includes the end key of a range.</summary>
    internal static bool RangeEndOffByOne => Raft.RaftMutants.Active == 54;

    /// <summary>55: compares with the value before the last write (etcd).</summary>
    internal static bool CompareOnStaleValue => Raft.RaftMutants.Active == 55;

    /// <summary>56: answers an append with the length before it.</summary>
    internal static bool AppendWrongLength => Raft.RaftMutants.Active == 56;

    /// <summary>76: keeps a revoked permission in the users of its role.</summary>
    internal static bool KeepsRevokedPermission => Raft.RaftMutants.Active == 76;
}
