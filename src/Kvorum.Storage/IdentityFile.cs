using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;

using Kvorum.Raft;

namespace Kvorum.Storage;

/// <summary>Encodes and decodes the file "identity".</summary>
/// <remarks>
/// <code>
/// 0        8       12       16       20       24       32       40        48       52       56
/// │ magic  │version│ length │checksum│ flags  │cluster │  node  │incarn-  │ peers  │reserved│ peers …  │
/// │KVIDENT1│  u32  │  u32   │  u32   │  u32   │  u64   │  u64   │ation u64│  u32   │  u32   │ 24 each  │
/// </code>
/// The version is the cluster version that the directory requires. Later layouts must keep the first 20 bytes.
/// </remarks>
internal static class IdentityFile
{
    public const int PeersMax = 1024;
    public const int BytesMax = HeaderBytes + PeersMax * PeerBytes;
    public const int VersionMax = 8;

    private const int HeaderBytes = 56;
    private const int PeerBytes = 24;
    private const int VersionAt = 8;
    private const int LengthAt = 12;
    private const int ChecksumAt = 16;
    private const int FlagsAt = 20;
    private const int ClusterAt = 24;
    private const int NodeAt = 32;
    private const int IncarnationAt = 40;
    private const int PeerCountAt = 48;
    private const int PeerIncarnationAt = 8;
    private const int PeerFlagsAt = 16;
    private const uint MayVoteFlag = 1;
    private const uint HasLogFlag = 2;
    private const uint IsDamagedFlag = 4;
    private const uint IsMendedFlag = 8;
    private const uint IsReplacedFlag = 1;

    private static ReadOnlySpan<byte> Magic => "KVIDENT1"u8;

    public static byte[] Write(NodeIdentity identity, WalStateFlags state, int version = 1)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(identity.Peers.Count, PeersMax);
        var bytes = new byte[HeaderBytes + identity.Peers.Count * PeerBytes];
        Magic.CopyTo(bytes);
        BinaryPrimitives.WriteInt32LittleEndian(bytes.AsSpan(VersionAt), version);
        BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(LengthAt), (uint)bytes.Length);
        var flags = (identity.MayVote ? MayVoteFlag : 0) | (state.HasLog ? HasLogFlag : 0)
            | (state.IsDamaged ? IsDamagedFlag : 0) | (state.IsMended ? IsMendedFlag : 0);
        BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(FlagsAt), flags);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(ClusterAt), identity.ClusterId);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(NodeAt), identity.Node.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(IncarnationAt), identity.Incarnation);
        BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(PeerCountAt), (uint)identity.Peers.Count);
        for (var i = 0; i < identity.Peers.Count; i++)
        {
            var peer = bytes.AsSpan(HeaderBytes + i * PeerBytes);
            BinaryPrimitives.WriteUInt64LittleEndian(peer, identity.Peers[i].Node.Value);
            BinaryPrimitives.WriteUInt64LittleEndian(peer[PeerIncarnationAt..], identity.Peers[i].Incarnation);
            BinaryPrimitives.WriteUInt32LittleEndian(
                peer[PeerFlagsAt..], identity.Peers[i].IsReplaced ? IsReplacedFlag : 0);
        }

        BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(ChecksumAt), Crc32C.Of(bytes));
        return bytes;
    }

    /// <summary>
    /// Returns the version field of an identity file, even if the rest of its layout is unknown to this release.
    /// Returns 0 if the file is corrupt.
    /// </summary>
    public static int VersionOf(ReadOnlySpan<byte> input)
    {
        if (input.Length < ChecksumAt + 4 || !input.StartsWith(Magic))
        {
            return 0;
        }

        var bytes = input.ToArray();
        bytes.AsSpan(ChecksumAt, 4).Clear();
        return Crc32C.Of(bytes) == BinaryPrimitives.ReadUInt32LittleEndian(input[ChecksumAt..])
            ? BinaryPrimitives.ReadInt32LittleEndian(input[VersionAt..])
            : 0;
    }

    public static bool TryRead(
        ReadOnlySpan<byte> input, [NotNullWhen(true)] out NodeIdentity? identity, out WalStateFlags state)
    {
        identity = null;
        state = default;
        if (input.Length is < HeaderBytes or > BytesMax || VersionOf(input) is < 1 or > VersionMax)
        {
            return false;
        }

        var count = BinaryPrimitives.ReadUInt32LittleEndian(input[PeerCountAt..]);
        if (BinaryPrimitives.ReadUInt32LittleEndian(input[LengthAt..]) != input.Length
            || count > PeersMax || input.Length != HeaderBytes + (int)count * PeerBytes)
        {
            return false;
        }

        var flags = BinaryPrimitives.ReadUInt32LittleEndian(input[FlagsAt..]);
        state = new WalStateFlags(
            (flags & HasLogFlag) != 0, (flags & IsDamagedFlag) != 0, (flags & IsMendedFlag) != 0);
        identity = new NodeIdentity(
            BinaryPrimitives.ReadUInt64LittleEndian(input[ClusterAt..]),
            new NodeId(BinaryPrimitives.ReadUInt64LittleEndian(input[NodeAt..])),
            BinaryPrimitives.ReadUInt64LittleEndian(input[IncarnationAt..]),
            (flags & MayVoteFlag) != 0,
            ReadPeers(input[HeaderBytes..]));
        return true;
    }

    private static PeerIdentity[] ReadPeers(ReadOnlySpan<byte> input)
    {
        var peers = new PeerIdentity[input.Length / PeerBytes];
        for (var i = 0; i < peers.Length; i++)
        {
            var peer = input[(i * PeerBytes)..];
            peers[i] = new PeerIdentity(
                new NodeId(BinaryPrimitives.ReadUInt64LittleEndian(peer)),
                BinaryPrimitives.ReadUInt64LittleEndian(peer[PeerIncarnationAt..]),
                (BinaryPrimitives.ReadUInt32LittleEndian(peer[PeerFlagsAt..]) & IsReplacedFlag) != 0);
        }

        return peers;
    }
}

/// <summary>The flags in the identity file that describe the state of the log.</summary>
/// <param name="HasLog">Whether a log was ever created, so that a missing one means data loss.</param>
/// <param name="IsDamaged">
/// Whether corruption was found or a repair has begun. The next startup must repair the log before voting.
/// </param>
/// <param name="IsMended">
/// Whether a repaired log is replacing the corrupt one. The next startup must complete the replacement.
/// </param>
internal readonly record struct WalStateFlags(bool HasLog, bool IsDamaged, bool IsMended);
