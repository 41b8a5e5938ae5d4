namespace Kvorum.Kv;

/// <summary>
/// A change to the store, as recorded in the Raft log. Its outcome is decided when it is applied, and is identical on
/// every replica.
/// </summary>
public closed record Command
{
    internal abstract CommandKind Kind { get; }

    /// <summary>
    /// The client session and sequence number that make a retry take effect only once; null for no deduplication.
    /// </summary>
    internal SessionStamp? Session { get; init; }

    /// <summary>The sender, whose permissions are checked at apply time. Required while authentication is on.</summary>
    internal AuthIdentity? Identity { get; init; }

    /// <summary>
    /// The encoding flags that describe the command's own fields. They exclude the flags that indicate a client session
    /// or a sender.
    /// </summary>
    internal abstract CommandFlags BodyFlags { get; }

    /// <summary>The number of bytes that <see cref="WriteBody"/> writes.</summary>
    internal abstract int BodySize { get; }

    internal abstract void WriteBody(ref ByteWriter output);

    /// <summary>Executes the command. If it fails, nothing changes and the result's status gives the reason.</summary>
    internal abstract CommandResult Apply(KvTransaction kv);
}

/// <summary>A client session and a command's sequence number in it (thesis §6.3).</summary>
/// <param name="Client">128 bits chosen by the client, or derived from its idempotency key.</param>
/// <param name="Sequence">
/// Increases with each command, and is never 0. The command with number 1 implicitly opens the session.
/// </param>
internal readonly record struct SessionStamp(UInt128 Client, ulong Sequence);
