using Kvorum.Kv;
using Kvorum.Node;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Load;

/// <summary>
/// Counts the requests that had to wait or were refused because a resource was scarce. It keeps totals per resource,
/// and logs per resource and user. Thread-safe.
/// </summary>
internal sealed partial class Shortages(ILogger logger, TimeProvider time)
{
    /// <summary>
    /// The maximum number of (resource, user) pairs that are tracked individually. Waits and refusals for any further
    /// pair are only added to the totals.
    /// </summary>
    private const int RecentMax = 100;

    /// <summary>
    /// How long a wait or refusal stays in the list of recent shortages. It is also the minimum interval between two
    /// log lines about the same kind of shortage.
    /// </summary>
    private static readonly TimeSpan RecentTime = TimeSpan.FromMinutes(1);

    private readonly long[] _waits = new long[Enum.GetValues<LoadResource>().Length];
    private readonly long[] _refusals = new long[Enum.GetValues<LoadResource>().Length];
    private readonly Lock _lock = new();
    private readonly Dictionary<Kind, Entry> _recent = [];

    public static string NameOf(LoadResource resource) => resource.ToString().ToLowerInvariant();

    public long WaitsFor(LoadResource resource) => Volatile.Read(ref _waits[(int)resource]);

    public long RefusalsFor(LoadResource resource) => Volatile.Read(ref _refusals[(int)resource]);

    public void CountWait(LoadResource resource, string user)
    {
        Interlocked.Increment(ref _waits[(int)resource]);
        Record(new Kind(resource, user, IsRefusal: false, Quota: null), quota: null);
    }

    /// <summary>
    /// Counts a refused request. If the exception identifies an exceeded quota or a cause of overload, the refusal is
    /// recorded under that quota or cause.
    /// </summary>
    public void CountRefusal(LoadResource resource, string user, Exception? failure) => CountRefusal(
        resource, user, (failure as QuotaExceededException)?.Excess, (failure as OverloadedException)?.Cause);

    /// <param name="cause">The explanation to report; null for the resource's default text.</param>
    public void CountRefusal(LoadResource resource, string user, QuotaExcess? quota = null, string? cause = null)
    {
        Interlocked.Increment(ref _refusals[(int)resource]);
        (QuotaResource, string)? subject = quota is null ? null : (quota.Resource, quota.Subject);
        Record(new Kind(resource, user, IsRefusal: true, subject, cause), quota);
    }

    /// <summary>
    /// Describes the waits and refusals of the last minute, in one sentence per resource and user, refusals first.
    /// </summary>
    public IReadOnlyList<string> Recent()
    {
        lock (_lock)
        {
            foreach (var (kind, entry) in _recent.Where(pair => time.GetElapsedTime(pair.Value.LastAt) > RecentTime))
            {
                _recent.Remove(kind);
                if (entry.Count > entry.LoggedCount)
                {
                    Log(kind, Describe(kind, entry)); // Log the occurrences since the last log line.
                }
            }

            return [.. _recent.OrderBy(pair => !pair.Key.IsRefusal).Select(pair => Describe(pair.Key, pair.Value))];
        }
    }

    private static string Describe(Kind kind, Entry entry)
    {
        var user = kind.User.Length > 0 ? $"User '{kind.User}'" : "An anonymous caller";
        var outcome = kind.IsRefusal ? "was refused" : "waited";
        var times = entry.Count == 1 ? "once" : $"{entry.Count} times";
        var cause = entry.Quota?.ToString() ?? kind.Cause ?? kind.Resource switch
        {
            LoadResource.Connections => "the memory for connections, streams and watchers was full",
            LoadResource.Requests => "the memory for requests in flight was full",
            LoadResource.Log => "earlier writes were not replicated and applied yet",
            LoadResource.State => "the store was full of data, or of history that was still being dropped",
            LoadResource.Leases => "the cluster had as many leases as it can hold",
            LoadResource.Logins => "too many passwords from its address waited to be verified",
            LoadResource.Retries => "the memory for the results of retryable writes was full",
            LoadResource.Quota => "it created watchers faster than its quota on the request rate allows",
            _ => "an internal queue was full",
        };
        return $"{user} {outcome} {times} (resource '{NameOf(kind.Resource)}'): {cause}.";
    }

    private void Record(Kind kind, QuotaExcess? quota)
    {
        string line;
        lock (_lock)
        {
            if (!_recent.TryGetValue(kind, out var entry))
            {
                if (_recent.Count == RecentMax)
                {
                    return;
                }

                entry = new Entry();
                _recent[kind] = entry;
            }

            entry.Count++;
            entry.LastAt = time.GetTimestamp();
            entry.Quota = quota;
            if (entry.Count > 1 && time.GetElapsedTime(entry.LoggedAt) < RecentTime)
            {
                return;
            }

            entry.LoggedAt = entry.LastAt;
            entry.LoggedCount = entry.Count;
            line = Describe(kind, entry);
        }

        Log(kind, line);
    }

    private void Log(Kind kind, string line) =>
        LogShortage(logger, kind.IsRefusal ? LogLevel.Warning : LogLevel.Information, line);

    [LoggerMessage(EventId = 2771, Message = "{Shortage}")]
    private static partial void LogShortage(ILogger logger, LogLevel level, string shortage);

    private readonly record struct Kind(
        LoadResource Resource, string User, bool IsRefusal, (QuotaResource, string)? Quota, string? Cause = null);

    private sealed class Entry
    {
        /// <summary>
        /// The number of occurrences in the current burst. A burst ends after a minute without any occurrence.
        /// </summary>
        public long Count { get; set; }

        public long LastAt { get; set; }

        public long LoggedAt { get; set; }

        public long LoggedCount { get; set; }

        public QuotaExcess? Quota { get; set; }
    }
}
