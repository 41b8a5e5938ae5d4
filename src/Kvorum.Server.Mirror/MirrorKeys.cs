using System.Text;

namespace Kvorum.Server.Mirror;

/// <summary>Maps the cluster's keys to Redis keys, and names the mirror's metadata keys.</summary>
internal sealed class MirrorKeys
{
    private static readonly byte[] OwnWord = "kvorum:mirror:"u8.ToArray();

    private readonly byte[] _prefix;
    private readonly byte[] _ownPrefix;

    public MirrorKeys(string prefix)
    {
        _prefix = Encoding.UTF8.GetBytes(prefix);
        _ownPrefix = [.. _prefix, .. OwnWord];
        Cluster = Own("cluster"u8);
        Node = Own("node"u8);
        Session = Own("session"u8);
        Alive = Own("alive"u8);
        Revision = Own("revision"u8);
        UnleasedRevision = Own("unleased_revision"u8);
        AppliedIndex = Own("applied_index"u8);
        StateHash = Own("state_hash"u8);
        Absent = Own("absent"u8);
        Pattern = [.. PatternOf(_prefix), (byte)'*'];
    }

    /// <summary>The key that holds the cluster id, as 16 hexadecimal digits.</summary>
    public byte[] Cluster { get; }

    /// <summary>The key that holds the writing node's name and id.</summary>
    public byte[] Node { get; }

    /// <summary>
    /// The Redis key that holds the random token of the process that is writing the mirror. If a writer finds a token
    /// other than its own, another process has taken over the mirror.
    /// </summary>
    public byte[] Session { get; }

    /// <summary>A Redis key with a TTL, which exists while some node is writing to this mirror.</summary>
    public byte[] Alive { get; }

    /// <summary>The key that holds the mirror's revision. It is absent while keys are being rewritten.</summary>
    public byte[] Revision { get; }

    /// <summary>
    /// The Redis key that holds the revision up to which all keys without a lease are mirrored. It exists only while
    /// the keys with a lease are being written again and all other keys are complete.
    /// </summary>
    public byte[] UnleasedRevision { get; }

    /// <summary>The key that holds the log index up to which the mirror is complete.</summary>
    public byte[] AppliedIndex { get; }

    /// <summary>The key that holds the node's state hash at the applied index, as 16 hexadecimal digits.</summary>
    public byte[] StateHash { get; }

    /// <summary>A key that is never written, for testing who may read.</summary>
    public byte[] Absent { get; }

    /// <summary>The SCAN pattern for all keys that the mirror manages.</summary>
    public byte[] Pattern { get; }

    public bool HasPrefix => _prefix.Length > 0;

    public byte[] Of(ReadOnlySpan<byte> key) => [.. _prefix, .. key];

    /// <summary>Converts a Redis key that matches <see cref="Pattern"/> to the cluster's key.</summary>
    public ReadOnlySpan<byte> KeyOf(ReadOnlySpan<byte> name) => name[_prefix.Length..];

    /// <summary>Whether a Redis key is one of the mirror's metadata keys.</summary>
    public bool IsOwn(ReadOnlySpan<byte> name) => name.StartsWith(_ownPrefix);

    /// <summary>Whether a key is mirrored. Keys that would collide with the metadata keys are not.</summary>
    public static bool IsMirrored(ReadOnlySpan<byte> key) => !key.StartsWith(OwnWord);

    private byte[] Own(ReadOnlySpan<byte> name) => [.. _ownPrefix, .. name];

    private static IEnumerable<byte> PatternOf(byte[] prefix) =>
        prefix.SelectMany(letter => "*?[]\\"u8.Contains(letter) ? new[] { (byte)'\\', letter } : [letter]);
}
