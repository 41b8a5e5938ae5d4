namespace Kvorum.Client;

/// <summary>
/// Overloads of the client's methods that take the cancellation token positionally, or as <c>cancellationToken</c>.
/// </summary>
/// <remarks>
/// The original methods name the token <c>cancel</c>, and some have optional parameters before it. These overloads use
/// an <c>in</c> parameter, so that overload resolution still prefers any other method that matches.
/// </remarks>
public static class ClientTokenOverloads
{
    /// <inheritdoc cref="AuthClient.AddRoleAsync"/>
    public static Task AddRoleAsync(this AuthClient auth, string role, in CancellationToken cancellationToken) =>
        auth.AddRoleAsync(role, cancel: cancellationToken);

    /// <inheritdoc cref="AuthClient.AddUserAsync"/>
    public static Task AddUserAsync(
        this AuthClient auth, string user, string? password, in CancellationToken cancellationToken) =>
        auth.AddUserAsync(user, password, cancel: cancellationToken);

    /// <inheritdoc cref="AuthClient.ChangePasswordAsync"/>
    public static Task ChangePasswordAsync(
        this AuthClient auth, string user, string password, in CancellationToken cancellationToken) =>
        auth.ChangePasswordAsync(user, password, cancel: cancellationToken);

    /// <inheritdoc cref="AuthClient.DeleteRoleAsync"/>
    public static Task DeleteRoleAsync(this AuthClient auth, string role, in CancellationToken cancellationToken) =>
        auth.DeleteRoleAsync(role, cancel: cancellationToken);

    /// <inheritdoc cref="AuthClient.DeleteUserAsync"/>
    public static Task DeleteUserAsync(this AuthClient auth, string user, in CancellationToken cancellationToken) =>
        auth.DeleteUserAsync(user, cancel: cancellationToken);

    /// <inheritdoc cref="AuthClient.DisableAsync"/>
    public static Task DisableAsync(this AuthClient auth, in CancellationToken cancellationToken) =>
        auth.DisableAsync(cancel: cancellationToken);

    /// <inheritdoc cref="AuthClient.EnableAsync"/>
    public static Task EnableAsync(this AuthClient auth, in CancellationToken cancellationToken) =>
        auth.EnableAsync(cancel: cancellationToken);

    /// <inheritdoc cref="AuthClient.GetPermissionsAsync"/>
    public static Task<IReadOnlyList<RolePermission>> GetPermissionsAsync(
        this AuthClient auth, string role, in CancellationToken cancellationToken) =>
        auth.GetPermissionsAsync(role, cancel: cancellationToken);

    /// <inheritdoc cref="AuthClient.GetStatusAsync"/>
    public static Task<AuthStatus> GetStatusAsync(this AuthClient auth, in CancellationToken cancellationToken) =>
        auth.GetStatusAsync(cancel: cancellationToken);

    /// <inheritdoc cref="AuthClient.GetUserRolesAsync"/>
    public static Task<IReadOnlyList<string>> GetUserRolesAsync(
        this AuthClient auth, string user, in CancellationToken cancellationToken) =>
        auth.GetUserRolesAsync(user, cancel: cancellationToken);

    /// <inheritdoc cref="AuthClient.GrantPermissionAsync"/>
    public static Task GrantPermissionAsync(
        this AuthClient auth, string role, PermissionType type, KeyRange range,
        in CancellationToken cancellationToken) =>
        auth.GrantPermissionAsync(role, type, range, cancel: cancellationToken);

    /// <inheritdoc cref="AuthClient.GrantRoleAsync"/>
    public static Task GrantRoleAsync(
        this AuthClient auth, string user, string role, in CancellationToken cancellationToken) =>
        auth.GrantRoleAsync(user, role, cancel: cancellationToken);

    /// <inheritdoc cref="AuthClient.ListRolesAsync"/>
    public static Task<IReadOnlyList<string>> ListRolesAsync(
        this AuthClient auth, in CancellationToken cancellationToken) => auth.ListRolesAsync(cancel: cancellationToken);

    /// <inheritdoc cref="AuthClient.ListUsersAsync"/>
    public static Task<IReadOnlyList<string>> ListUsersAsync(
        this AuthClient auth, in CancellationToken cancellationToken) => auth.ListUsersAsync(cancel: cancellationToken);

    /// <inheritdoc cref="AuthClient.RevokePermissionAsync"/>
    public static Task RevokePermissionAsync(
        this AuthClient auth, string role, KeyRange range, in CancellationToken cancellationToken) =>
        auth.RevokePermissionAsync(role, range, cancel: cancellationToken);

    /// <inheritdoc cref="AuthClient.RevokeRoleAsync"/>
    public static Task RevokeRoleAsync(
        this AuthClient auth, string user, string role, in CancellationToken cancellationToken) =>
        auth.RevokeRoleAsync(user, role, cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.CommitAsync"/>
    public static Task<TransactionResult> CommitAsync(
        this KvorumClient client, Transaction transaction, in CancellationToken cancellationToken) =>
        client.CommitAsync(transaction, cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.CommitAsync"/>
    public static Task<TransactionResult> CommitAsync(
        this KvorumClient client, Transaction transaction, CallOptions? options,
        in CancellationToken cancellationToken) => client.CommitAsync(transaction, options, cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.CompactAsync"/>
    public static Task CompactAsync(this KvorumClient client, long revision, in CancellationToken cancellationToken) =>
        client.CompactAsync(revision, cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.CompactAsync"/>
    public static Task CompactAsync(
        this KvorumClient client, long revision, CallOptions? options, in CancellationToken cancellationToken) =>
        client.CompactAsync(revision, options, cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.CountAsync"/>
    public static Task<long> CountAsync(
        this KvorumClient client, KeyRange range, in CancellationToken cancellationToken) =>
        client.CountAsync(range, cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.CountAsync"/>
    public static Task<long> CountAsync(
        this KvorumClient client, KeyRange range, ReadOptions? options, in CancellationToken cancellationToken) =>
        client.CountAsync(range, options, cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.DeleteAsync(Bytes, CallOptions, CancellationToken)"/>
    public static Task<bool> DeleteAsync(this KvorumClient client, Bytes key, in CancellationToken cancellationToken) =>
        client.DeleteAsync(key, cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.DeleteAsync(Bytes, CallOptions, CancellationToken)"/>
    public static Task<bool> DeleteAsync(
        this KvorumClient client, Bytes key, CallOptions? options, in CancellationToken cancellationToken) =>
        client.DeleteAsync(key, options, cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.DeleteAsync(KeyRange, CallOptions, CancellationToken)"/>
    public static Task<long> DeleteAsync(
        this KvorumClient client, KeyRange range, in CancellationToken cancellationToken) =>
        client.DeleteAsync(range, cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.DeleteAsync(KeyRange, CallOptions, CancellationToken)"/>
    public static Task<long> DeleteAsync(
        this KvorumClient client, KeyRange range, CallOptions? options, in CancellationToken cancellationToken) =>
        client.DeleteAsync(range, options, cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.DisarmAlarmsAsync"/>
    public static Task<IReadOnlyList<ClusterAlarm>> DisarmAlarmsAsync(
        this KvorumClient client, in CancellationToken cancellationToken) =>
        client.DisarmAlarmsAsync(cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.DisarmAlarmsAsync"/>
    public static Task<IReadOnlyList<ClusterAlarm>> DisarmAlarmsAsync(
        this KvorumClient client, CallOptions? options, in CancellationToken cancellationToken) =>
        client.DisarmAlarmsAsync(options, cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.FindLeaseAsync"/>
    public static Task<LeaseState?> FindLeaseAsync(
        this KvorumClient client, long id, in CancellationToken cancellationToken) =>
        client.FindLeaseAsync(id, cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.FindLeaseAsync"/>
    public static Task<LeaseState?> FindLeaseAsync(
        this KvorumClient client, long id, CallOptions? options, in CancellationToken cancellationToken) =>
        client.FindLeaseAsync(id, options, cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.GetAsync"/>
    public static Task<KeyValue?> GetAsync(
        this KvorumClient client, Bytes key, in CancellationToken cancellationToken) =>
        client.GetAsync(key, cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.GetAsync"/>
    public static Task<KeyValue?> GetAsync(
        this KvorumClient client, Bytes key, ReadOptions? options, in CancellationToken cancellationToken) =>
        client.GetAsync(key, options, cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.GrantFixedLeaseAsync"/>
    public static Task<long> GrantFixedLeaseAsync(
        this KvorumClient client, TimeSpan ttl, in CancellationToken cancellationToken) =>
        client.GrantFixedLeaseAsync(ttl, cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.GrantFixedLeaseAsync"/>
    public static Task<long> GrantFixedLeaseAsync(
        this KvorumClient client, TimeSpan ttl, CallOptions? options, in CancellationToken cancellationToken) =>
        client.GrantFixedLeaseAsync(ttl, options, cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.GrantLeaseAsync"/>
    public static Task<Lease> GrantLeaseAsync(
        this KvorumClient client, TimeSpan ttl, in CancellationToken cancellationToken) =>
        client.GrantLeaseAsync(ttl, cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.GrantLeaseAsync"/>
    public static Task<Lease> GrantLeaseAsync(
        this KvorumClient client, TimeSpan ttl, CallOptions? options, in CancellationToken cancellationToken) =>
        client.GrantLeaseAsync(ttl, options, cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.ListAlarmsAsync"/>
    public static Task<IReadOnlyList<ClusterAlarm>> ListAlarmsAsync(
        this KvorumClient client, in CancellationToken cancellationToken) =>
        client.ListAlarmsAsync(cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.ListAlarmsAsync"/>
    public static Task<IReadOnlyList<ClusterAlarm>> ListAlarmsAsync(
        this KvorumClient client, CallOptions? options, in CancellationToken cancellationToken) =>
        client.ListAlarmsAsync(options, cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.ListAsync"/>
    public static Task<KeyPage> ListAsync(
        this KvorumClient client, KeyRange range, in CancellationToken cancellationToken) =>
        client.ListAsync(range, cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.ListAsync"/>
    public static Task<KeyPage> ListAsync(
        this KvorumClient client, KeyRange range, ListOptions? options, in CancellationToken cancellationToken) =>
        client.ListAsync(range, options, cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.ListLeasesAsync"/>
    public static Task<IReadOnlyList<long>> ListLeasesAsync(
        this KvorumClient client, in CancellationToken cancellationToken) =>
        client.ListLeasesAsync(cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.ListLeasesAsync"/>
    public static Task<IReadOnlyList<long>> ListLeasesAsync(
        this KvorumClient client, CallOptions? options, in CancellationToken cancellationToken) =>
        client.ListLeasesAsync(options, cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.ListMembersAsync"/>
    public static Task<IReadOnlyList<ClusterMember>> ListMembersAsync(
        this KvorumClient client, in CancellationToken cancellationToken) =>
        client.ListMembersAsync(cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.ListMembersAsync"/>
    public static Task<IReadOnlyList<ClusterMember>> ListMembersAsync(
        this KvorumClient client, CallOptions? options, in CancellationToken cancellationToken) =>
        client.ListMembersAsync(options, cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.ListProblemsAsync"/>
    public static Task<IReadOnlyList<string>> ListProblemsAsync(
        this KvorumClient client, in CancellationToken cancellationToken) =>
        client.ListProblemsAsync(cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.ListProblemsAsync"/>
    public static Task<IReadOnlyList<string>> ListProblemsAsync(
        this KvorumClient client, CallOptions? options, in CancellationToken cancellationToken) =>
        client.ListProblemsAsync(options, cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.PutAsync"/>
    public static Task<long> PutAsync(
        this KvorumClient client, Bytes key, Bytes value, in CancellationToken cancellationToken) =>
        client.PutAsync(key, value, cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.PutAsync"/>
    public static Task<long> PutAsync(
        this KvorumClient client, Bytes key, Bytes value, PutOptions? options,
        in CancellationToken cancellationToken) => client.PutAsync(key, value, options, cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.RenewLeaseAsync"/>
    public static Task<TimeSpan?> RenewLeaseAsync(
        this KvorumClient client, long id, in CancellationToken cancellationToken) =>
        client.RenewLeaseAsync(id, cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.RenewLeaseAsync"/>
    public static Task<TimeSpan?> RenewLeaseAsync(
        this KvorumClient client, long id, CallOptions? options, in CancellationToken cancellationToken) =>
        client.RenewLeaseAsync(id, options, cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.RevokeLeaseAsync"/>
    public static Task<bool> RevokeLeaseAsync(
        this KvorumClient client, long id, in CancellationToken cancellationToken) =>
        client.RevokeLeaseAsync(id, cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.RevokeLeaseAsync"/>
    public static Task<bool> RevokeLeaseAsync(
        this KvorumClient client, long id, CallOptions? options, in CancellationToken cancellationToken) =>
        client.RevokeLeaseAsync(id, options, cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.SaveSnapshotAsync"/>
    public static Task<long> SaveSnapshotAsync(
        this KvorumClient client, Stream output, in CancellationToken cancellationToken) =>
        client.SaveSnapshotAsync(output, cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.SaveSnapshotAsync"/>
    public static Task<long> SaveSnapshotAsync(
        this KvorumClient client, Stream output, IProgress<SnapshotProgress>? progress,
        in CancellationToken cancellationToken) =>
        client.SaveSnapshotAsync(output, progress, cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.ScanAsync"/>
    public static IAsyncEnumerable<KeyValue> ScanAsync(
        this KvorumClient client, KeyRange range, in CancellationToken cancellationToken) =>
        client.ScanAsync(range, cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.ScanAsync"/>
    public static IAsyncEnumerable<KeyValue> ScanAsync(
        this KvorumClient client, KeyRange range, ReadOptions? options, in CancellationToken cancellationToken) =>
        client.ScanAsync(range, options, cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.ReadHistoryAsync"/>
    public static IAsyncEnumerable<KeyValue> ReadHistoryAsync(
        this KvorumClient client, Bytes key, in CancellationToken cancellationToken) =>
        client.ReadHistoryAsync(key, cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.ReadHistoryAsync"/>
    public static IAsyncEnumerable<KeyValue> ReadHistoryAsync(
        this KvorumClient client, Bytes key, ReadOptions? options, in CancellationToken cancellationToken) =>
        client.ReadHistoryAsync(key, options, cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.UpdateMemberAsync"/>
    public static Task UpdateMemberAsync(
        this KvorumClient client, ulong id, Uri peerUrl, in CancellationToken cancellationToken) =>
        client.UpdateMemberAsync(id, peerUrl, cancel: cancellationToken);

    /// <inheritdoc cref="KvorumClient.UpdateMemberAsync"/>
    public static Task UpdateMemberAsync(
        this KvorumClient client, ulong id, Uri peerUrl, CallOptions? options,
        in CancellationToken cancellationToken) =>
        client.UpdateMemberAsync(id, peerUrl, options, cancel: cancellationToken);

    /// <inheritdoc cref="QuotaClient.GetLoadAsync(CancellationToken)"/>
    public static Task<ClusterLoad> GetLoadAsync(this QuotaClient quotas, in CancellationToken cancellationToken) =>
        quotas.GetLoadAsync(cancel: cancellationToken);

    /// <inheritdoc cref="QuotaClient.GetUsageAsync"/>
    public static Task<StoreUsage> GetUsageAsync(this QuotaClient quotas, in CancellationToken cancellationToken) =>
        quotas.GetUsageAsync(cancel: cancellationToken);

    /// <inheritdoc cref="QuotaClient.GetUsageAsync"/>
    public static Task<StoreUsage> GetUsageAsync(
        this QuotaClient quotas, Bytes prefix, in CancellationToken cancellationToken) =>
        quotas.GetUsageAsync(prefix, cancel: cancellationToken);

    /// <inheritdoc cref="QuotaClient.GetUsageAsync"/>
    public static Task<StoreUsage> GetUsageAsync(
        this QuotaClient quotas, Bytes prefix, string delimiter, in CancellationToken cancellationToken) =>
        quotas.GetUsageAsync(prefix, delimiter, cancel: cancellationToken);

    /// <inheritdoc cref="QuotaClient.GetUsageAsync"/>
    public static Task<StoreUsage> GetUsageAsync(
        this QuotaClient quotas, Bytes prefix, string delimiter, int limit, in CancellationToken cancellationToken) =>
        quotas.GetUsageAsync(prefix, delimiter, limit, cancel: cancellationToken);

    /// <inheritdoc cref="QuotaClient.ListAsync"/>
    public static Task<QuotaList> ListAsync(this QuotaClient quotas, in CancellationToken cancellationToken) =>
        quotas.ListAsync(cancel: cancellationToken);

    /// <inheritdoc cref="QuotaClient.RemoveDefaultAsync"/>
    public static Task<bool> RemoveDefaultAsync(this QuotaClient quotas, in CancellationToken cancellationToken) =>
        quotas.RemoveDefaultAsync(cancel: cancellationToken);

    /// <inheritdoc cref="QuotaClient.RemovePrefixAsync"/>
    public static Task<bool> RemovePrefixAsync(
        this QuotaClient quotas, Bytes prefix, in CancellationToken cancellationToken) =>
        quotas.RemovePrefixAsync(prefix, cancel: cancellationToken);

    /// <inheritdoc cref="QuotaClient.RemoveUserAsync"/>
    public static Task<bool> RemoveUserAsync(
        this QuotaClient quotas, string user, in CancellationToken cancellationToken) =>
        quotas.RemoveUserAsync(user, cancel: cancellationToken);

    /// <inheritdoc cref="QuotaClient.SetDefaultAsync"/>
    public static Task<IReadOnlyList<string>> SetDefaultAsync(
        this QuotaClient quotas, UserLimits limits, in CancellationToken cancellationToken) =>
        quotas.SetDefaultAsync(limits, cancel: cancellationToken);

    /// <inheritdoc cref="QuotaClient.SetPrefixAsync"/>
    public static Task<IReadOnlyList<string>> SetPrefixAsync(
        this QuotaClient quotas, Bytes prefix, PrefixLimits limits, in CancellationToken cancellationToken) =>
        quotas.SetPrefixAsync(prefix, limits, cancel: cancellationToken);

    /// <inheritdoc cref="QuotaClient.SetUserAsync"/>
    public static Task<IReadOnlyList<string>> SetUserAsync(
        this QuotaClient quotas, string user, UserLimits limits, in CancellationToken cancellationToken) =>
        quotas.SetUserAsync(user, limits, cancel: cancellationToken);
}
