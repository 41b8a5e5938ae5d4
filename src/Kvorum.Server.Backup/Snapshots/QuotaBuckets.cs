using System.Buffers.Binary;
using System.Text;
using System.Text.Unicode;
using Kvorum.Kv;

namespace Kvorum.Server.Backup.Snapshots;

/// <summary>Stores quotas and lease owners in a snapshot, in extra buckets that etcd ignores.</summary>
internal static class QuotaBuckets
{
    public const string Owners = "kvorumLeaseOwners";
    public const string Quotas = "kvorumQuotas";

    /// <summary>Returns the non-empty buckets, sorted by name.</summary>
    public static IEnumerable<(string Name, IEnumerable<BucketRow> Rows)> Of(
        IEnumerable<LeaseView> leases, IEnumerable<Quota> quotas)
    {
        (string Name, IEnumerable<BucketRow> Rows)[] buckets =
        [
            (Owners, leases.Where(lease => lease.Owner.Length > 0)
                .Select(lease => Row(lease.Id, Encoding.UTF8.GetBytes(lease.Owner)))),
            (Quotas, quotas.Select((quota, index) => Row(index, quota.Encode()))),
        ];
        return buckets.Where(bucket => bucket.Rows.Any());
    }

    /// <summary>
    /// Loads the lease owners and quotas. Call it after loading the leases. An owner row may refer to a lease that does
    /// not exist, because etcd, if it has run on this database, expires leases without updating Kvorum's buckets.
    /// </summary>
    /// <param name="state">The state to load into; null to validate only.</param>
    /// <exception cref="InvalidDataException">A row is malformed.</exception>
    public static void Read(BoltReader file, string path, InitialState? state)
    {
        foreach (var (key, name) in file.Read(Owners).Select(row => (row.Key, row.Value)))
        {
            if (key.Length != sizeof(long) || name.Length > AuthLimits.NameBytesMax || !Utf8.IsValid(name.Span))
            {
                throw Damaged(Owners);
            }

            state?.SetOwner(BinaryPrimitives.ReadInt64BigEndian(key.Span), Encoding.UTF8.GetString(name.Span));
        }

        var rows = file.Read(Quotas).Take(Quota.CountMax + 1);
        var quotas = QuotaState.Create([.. rows.Select(row => Quota.Decode(row.Value) ?? throw Damaged(Quotas))])
            ?? throw Damaged(Quotas);
        state?.Quotas = quotas;

        InvalidDataException Damaged(string bucket) => new($"{path} is damaged: the bucket '{bucket}' is malformed.");
    }

    private static BucketRow Row(long number, byte[] value)
    {
        var key = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64BigEndian(key, number);
        return new BucketRow(key, value);
    }
}
