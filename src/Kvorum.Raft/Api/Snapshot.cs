namespace Kvorum.Raft;

/// <summary>
/// Identifies a Raft snapshot by the log prefix that it replaces and the membership at that point (paper §7).
/// </summary>
/// <param name="LastIncluded">The last entry the snapshot replaces.</param>
/// <param name="Membership">The membership in force at <paramref name="LastIncluded"/>.</param>
/// <param name="Length">Size of the snapshot file in bytes.</param>
/// <param name="Checksum">
/// The CRC32C of the file. With the other fields, it determines whether a partial transfer can be resumed.
/// </param>
public sealed record SnapshotDescriptor(EntryId LastIncluded, Membership Membership, ulong Length, uint Checksum);
