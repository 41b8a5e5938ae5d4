using Kvorum.Raft;

namespace Kvorum.Kv;

/// <summary>Writes one key at the next revision (etcd v3 API, PutRequest).</summary>
public sealed record Put(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value) : Command
{
    internal const CommandFlags FlagsAllowed =
        CommandFlags.ReturnPrevious | CommandFlags.Lease | CommandFlags.KeepsValue | CommandFlags.KeepsLease
        | CommandFlags.Ttl;

    public long Lease { get; init; }

    /// <summary>
    /// If not 0, the put creates a lease with this TTL and attaches the key to it. That lease is revoked early if the
    /// key is detached from it. A TTL cannot be combined with <see cref="Lease"/> or <see cref="KeepsLease"/>, and
    /// needs the cluster version <see cref="ClusterVersion.Unattended"/>.
    /// </summary>
    public long TtlSeconds { get; init; }

    public bool ReturnPrevious { get; init; }

    /// <summary>
    /// Whether to keep the key's current value. A missing key gives <see cref="CommandStatus.KeyNotFound"/>.
    /// </summary>
    public bool KeepsValue { get; init; }

    /// <summary>
    /// Whether to keep the key's current lease. A missing key gives <see cref="CommandStatus.KeyNotFound"/>.
    /// </summary>
    public bool KeepsLease { get; init; }

    internal override CommandKind Kind => CommandKind.Put;

    internal override CommandFlags BodyFlags =>
        (ReturnPrevious ? CommandFlags.ReturnPrevious : 0) | (Lease != 0 ? CommandFlags.Lease : 0)
        | (KeepsValue ? CommandFlags.KeepsValue : 0) | (KeepsLease ? CommandFlags.KeepsLease : 0)
        | (TtlSeconds != 0 ? CommandFlags.Ttl : 0);

    internal override int BodySize =>
        (Lease != 0 ? 8 : 0) + (TtlSeconds != 0 ? 8 : 0) + 2 + 4 + Key.Length + Value.Length;

    /// <summary>
    /// Whether a command is a put with a TTL, or is a transaction that contains such a put in any branch.
    /// </summary>
    internal static bool HasTtl(Command? command) => command is Put { TtlSeconds: not 0 }
        || (command is Txn txn && txn.Any(static operation => HasTtl(operation.Command)));

    internal override void WriteBody(ref ByteWriter output)
    {
        if (Lease != 0)
        {
            output.I64(Lease);
        }

        if (TtlSeconds != 0)
        {
            output.I64(TtlSeconds);
        }

        output.U16(Key.Length);
        output.Length(Value.Length);
        output.Bytes(Key.Span);
        output.Bytes(Value.Span);
    }

    internal static Put Read(ref ByteReader input, CommandFlags flags)
    {
        var lease = ReadNumber(ref input, flags & CommandFlags.Lease);
        var ttlSeconds = ReadNumber(ref input, flags & CommandFlags.Ttl);
        var keyLength = input.U16();
        var valueLength = input.Length(CommandLimits.Ceiling.ValueBytes);
        return new Put(input.Memory(keyLength), input.Memory(valueLength))
        {
            Lease = lease,
            TtlSeconds = ttlSeconds,
            ReturnPrevious = (flags & CommandFlags.ReturnPrevious) != 0,
            KeepsValue = (flags & CommandFlags.KeepsValue) != 0,
            KeepsLease = (flags & CommandFlags.KeepsLease) != 0,
        };
    }

    /// <summary>
    /// Returns the status that the put would have in a transaction. As in etcd, a transaction reports a missing key
    /// before a missing lease, while a standalone put reports the lease first.
    /// </summary>
    internal CommandStatus Check(KvTransaction kv) =>
        (KeepsValue || KeepsLease) && !kv.TryGet(Key.Span, out _) ? CommandStatus.KeyNotFound
        : Lease != 0 && kv.FindLease(Lease) is null ? CommandStatus.LeaseNotFound
        : CommandStatus.Ok;

    internal override CommandResult Apply(KvTransaction kv) =>
        Refuse(kv, Key.Span, Value.Length, TtlSeconds, BodyFlags) ?? ApplyChecked(kv);

    /// <summary>
    /// Applies the put without checking quotas. A transaction checks them for all its operations together.
    /// </summary>
    internal CommandResult ApplyChecked(KvTransaction kv) =>
        Apply(kv, Key.Span, Value.Span, Lease, TtlSeconds, BodyFlags);

    /// <returns>The refusal, or null if the quotas allow the value and, for a put with a TTL, its new lease.</returns>
    internal static CommandResult? Refuse(
        KvTransaction kv, ReadOnlySpan<byte> key, int length, long ttlSeconds, CommandFlags flags) =>
        (ttlSeconds == 0 ? null : kv.RefuseLeases(1, replaced: kv.HasOwnLease(key) ? 1 : 0))
        ?? ((flags & CommandFlags.KeepsValue) != 0 ? null : kv.RefuseWrite(key, length));

    /// <summary>
    /// Applies a put directly from the entry's bytes, so that the hot path allocates no command object.
    /// </summary>
    internal static CommandResult ApplyEncoded(KvTransaction kv, ref ByteReader input, CommandFlags flags)
    {
        var lease = ReadNumber(ref input, flags & CommandFlags.Lease);
        var ttlSeconds = ReadNumber(ref input, flags & CommandFlags.Ttl);
        var keyLength = input.U16();
        var valueLength = input.Length(CommandLimits.Ceiling.ValueBytes);
        var key = input.Span(keyLength);
        var value = input.Span(valueLength);
        Invariant.Holds(input.IsComplete && (flags & ~FlagsAllowed) == 0, "A put in the log is well formed.");
        var returnsPrevious = (flags & CommandFlags.ReturnPrevious) != 0;
        return kv.User is not { } user || user.PermitsPut(key, returnsPrevious, lease == 0 ? null : kv.FindLease(lease))
            ? Refuse(kv, key, value.Length, ttlSeconds, flags) ?? Apply(kv, key, value, lease, ttlSeconds, flags)
            : new CommandResult(CommandStatus.PermissionDenied, kv.Revision);
    }

    /// <summary>
    /// Reads an optional number, which is present only if its flag is set. An encoded 0 is rejected as malformed: 0 is
    /// expressed by clearing the flag, and each command must have only one encoding.
    /// </summary>
    private static long ReadNumber(ref ByteReader input, CommandFlags flag)
    {
        if (flag is CommandFlags.None)
        {
            return 0;
        }

        var number = input.I64();
        if (number == 0)
        {
            input.Fail();
        }

        return number;
    }

    private static CommandResult Apply(
        KvTransaction kv, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long lease, long ttlSeconds,
        CommandFlags flags)
    {
        if (lease != 0 && kv.FindLease(lease) is null)
        {
            return new CommandResult(CommandStatus.LeaseNotFound, kv.Revision);
        }

        var previous = (flags & CommandFlags.ReturnPrevious) != 0 ? kv.Get(key) : null;
        if ((flags & (CommandFlags.KeepsValue | CommandFlags.KeepsLease)) != 0)
        {
            if (!kv.TryGet(key, out var row))
            {
                return new CommandResult(CommandStatus.KeyNotFound, kv.Revision);
            }

            lease = (flags & CommandFlags.KeepsLease) != 0 ? row.Header.Lease : lease;
            value = (flags & CommandFlags.KeepsValue) != 0 ? row.CopyValue() : value;
        }

        kv.Put(key, value, ttlSeconds == 0 ? lease : kv.GrantOwn(key, ttlSeconds));
        return new CommandResult(CommandStatus.Ok, kv.Revision, 0, previous);
    }
}
