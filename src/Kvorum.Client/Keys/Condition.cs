using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Client;

/// <summary>How two values are compared.</summary>
public enum Comparison
{
    Equal = 0,
    Greater = 1,
    Less = 2,
    NotEqual = 3,
}

/// <summary>
/// A comparison on a key. A <see cref="Transaction"/> takes its first branch if all its conditions hold.
/// </summary>
/// <remarks>
/// For a missing key, the revisions, version and lease are 0, and every comparison of the value fails.
/// </remarks>
public sealed class Condition
{
    private Condition(V3.Compare message) => Message = message;

    internal V3.Compare Message { get; }

    /// <summary>The key exists.</summary>
    public static Condition Exists(Bytes key) => CreateRevision(key, 0, Comparison.NotEqual);

    /// <summary>The key does not exist.</summary>
    public static Condition Missing(Bytes key) => CreateRevision(key, 0);

    /// <summary>Compares the key's <see cref="KeyValue.ModRevision"/>, which is 0 for a missing key.</summary>
    public static Condition ModRevision(Bytes key, long revision, Comparison how = Comparison.Equal) =>
        Of(key, how, V3.Compare.Types.CompareTarget.Mod, compare => compare.ModRevision = revision);

    /// <summary>Compares the revision that created the key, which is 0 for a missing key.</summary>
    public static Condition CreateRevision(Bytes key, long revision, Comparison how = Comparison.Equal) =>
        Of(key, how, V3.Compare.Types.CompareTarget.Create, compare => compare.CreateRevision = revision);

    /// <summary>Compares the number of writes since the key was created, which is 0 for a missing key.</summary>
    public static Condition Version(Bytes key, long version, Comparison how = Comparison.Equal) =>
        Of(key, how, V3.Compare.Types.CompareTarget.Version, compare => compare.Version = version);

    /// <summary>Compares the value as unsigned bytes. Always fails for a missing key.</summary>
    public static Condition Value(Bytes key, Bytes value, Comparison how = Comparison.Equal) =>
        Of(key, how, V3.Compare.Types.CompareTarget.Value, compare => compare.Value = Messages.ToPb(value));

    /// <summary>Compares the id of the key's lease, which is 0 for none.</summary>
    public static Condition Lease(Bytes key, long leaseId, Comparison how = Comparison.Equal) =>
        Of(key, how, V3.Compare.Types.CompareTarget.Lease, compare => compare.Lease = leaseId);

    /// <summary>The range has no key.</summary>
    internal static Condition Empty(KeyRange range) => ForAll(range, Missing(range.From));

    /// <summary>No key of the range was created after the revision.</summary>
    internal static Condition NoneCreatedAfter(KeyRange range, long revision) =>
        ForAll(range, CreateRevision(range.From, revision + 1, Comparison.Less));

    private static Condition ForAll(KeyRange range, Condition condition)
    {
        condition.Message.RangeEnd = Messages.ToPb(range.End);
        return condition;
    }

    private static Condition Of(
        Bytes key, Comparison how, V3.Compare.Types.CompareTarget target, Action<V3.Compare> set)
    {
        var message = new V3.Compare
        {
            Key = Messages.ToPb(key),
            Target = target,
            Result = how switch
            {
                Comparison.Equal => V3.Compare.Types.CompareResult.Equal,
                Comparison.Greater => V3.Compare.Types.CompareResult.Greater,
                Comparison.Less => V3.Compare.Types.CompareResult.Less,
                Comparison.NotEqual => V3.Compare.Types.CompareResult.NotEqual,
                _ => throw new ArgumentOutOfRangeException(nameof(how), how, "Expected a Comparison."),
            },
        };
        set(message);
        return new Condition(message);
    }
}
