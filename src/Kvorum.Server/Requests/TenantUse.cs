using Kvorum.Kv;
using Kvorum.Server.Documents;
using Kvorum.Server.Load;

namespace Kvorum.Server.Requests;

/// <summary>A user's leases and sessions in the cluster, and its load on this node.</summary>
internal sealed record TenantUse(string User, long LeaseCount = 0, long SessionCount = 0, UserLoad? Load = null)
{
    public static Dictionary<string, TenantUse> ByUser(RequestGate gate)
    {
        var users = new Dictionary<string, TenantUse>(StringComparer.Ordinal);
        foreach (var holder in gate.Holders.Where(holder => holder.Leases + holder.Sessions > 0))
        {
            users[holder.Name] = new(holder.Name, holder.Leases, holder.Sessions);
        }

        foreach (var load in gate.Tenants.Load())
        {
            users[load.User] = (users.GetValueOrDefault(load.User) ?? new(load.User)) with { Load = load };
        }

        return users;
    }

    public static long Of(PrefixUse use, string limit) => limit == QuotaLimits.Bytes ? use.Bytes : use.Keys;

    /// <returns>
    /// The user's current usage for the named limit; null for <c>QuotaLimits.Work</c>, which limits each request
    /// separately.
    /// </returns>
    public double? Of(string limit) => limit switch
    {
        QuotaLimits.Leases => LeaseCount,
        QuotaLimits.Watchers => Load?.Watchers ?? 0,
        QuotaLimits.RequestsPerSecond => Math.Round(Load?.RequestsPerSecond ?? 0, 1),
        _ => null,
    };
}
