using System.Collections.Concurrent;
using Kvorum.Kv;

namespace Kvorum.Server.Load;

/// <summary>
/// Tracks each user's requests and resource usage on this node. It has one record for each existing user who has made a
/// request, so its size is bounded by the maximum number of users. Thread-safe; requests take no lock.
/// </summary>
internal sealed class TenantLedger
{
    private static readonly TimeSpan SampleInterval = TimeSpan.FromSeconds(5);

    private readonly ConcurrentDictionary<string, Tenant> _users = new(StringComparer.Ordinal);
    private readonly Lock _lock = new();
    private readonly Func<AuthState> _auth;
    private readonly TimeProvider _time;
    private (long Older, long Newer) _sampledAt;

    public TenantLedger(Func<AuthState> auth, TimeProvider time)
    {
        _auth = auth;
        _time = time;
        _sampledAt = (time.GetTimestamp(), time.GetTimestamp());
        Anonymous = new Tenant("", () => auth().IsEnabled ? Rank.Anonymous : Rank.Unranked, time);
        Members = new Tenant("", () => Rank.Root, time);
    }

    /// <summary>Callers without valid credentials, and all callers while authentication is off.</summary>
    public Tenant Anonymous { get; }

    /// <summary>
    /// The tenant to which requests from the cluster's other nodes are charged. It is not included in the result of
    /// <c>Load</c>.
    /// </summary>
    public Tenant Members { get; }

    public Tenant Of(AuthUser user) => _users.GetOrAdd(
        user.Name, static (name, ledger) => new Tenant(name, () => ledger.RankOf(name), ledger._time), this);

    /// <summary>Returns each user's load, sorted by name with the anonymous row first.</summary>
    public IReadOnlyList<UserLoad> Load()
    {
        lock (_lock)
        {
            RemoveDeletedUsers();
            var seconds = Math.Max(1, _time.GetElapsedTime(_sampledAt.Older).TotalSeconds);
            return
            [
                .. _users.Values.OrderBy(user => user.Name, StringComparer.Ordinal).Prepend(Anonymous).Select(
                    user => new UserLoad(
                        user.Name, (user.Requests - user.Samples.Older) / seconds, user.Requests, user.Refused,
                        Math.Max(0, user.Connections), user.Streams, user.Watchers, Math.Max(0, user.Bytes))),
            ];
        }
    }

    /// <summary>
    /// Returns the most memory that any one user holds in a pool. Anonymous callers and deleted users are treated as a
    /// single user.
    /// </summary>
    public long MostHeldOf(Pool pool, long usedBytes)
    {
        var most = 0L;
        var others = usedBytes;
        foreach (var (_, user) in _users)
        {
            most = Math.Max(most, user.BytesOf(pool));
            others -= user.BytesOf(pool);
        }

        return Math.Max(most, others);
    }

    /// <summary>
    /// Samples the request counters if <c>SampleInterval</c> has passed since the last sample. Called more than once a
    /// second.
    /// </summary>
    public void Tick()
    {
        lock (_lock)
        {
            if (_time.GetElapsedTime(_sampledAt.Newer) < SampleInterval)
            {
                return;
            }

            RemoveDeletedUsers();
            _sampledAt = (_sampledAt.Newer, _time.GetTimestamp());
            foreach (var user in _users.Values.Append(Anonymous))
            {
                user.Samples = (user.Samples.Newer, user.Requests);
            }
        }
    }

    /// <summary>
    /// Returns a user's priority for when a memory pool is full. A deleted user has the priority of an anonymous
    /// client.
    /// </summary>
    private Rank RankOf(string name) => _auth() is not { IsEnabled: true } state
        ? Rank.Unranked
        : state.FindUser(name) is not { } user ? Rank.Anonymous
        : user.IsRoot ? Rank.Root
        : Rank.User;

    private void RemoveDeletedUsers()
    {
        var state = _auth();
        foreach (var name in _users.Keys.Where(name => state.FindUser(name) is null))
        {
            _users.TryRemove(name, out _);
        }
    }
}
