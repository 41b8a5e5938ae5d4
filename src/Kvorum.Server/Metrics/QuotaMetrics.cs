using System.Buffers;
using System.Globalization;
using System.Text;
using Kvorum.Kv;
using Kvorum.Server.Documents;
using Kvorum.Server.Requests;

namespace Kvorum.Server.Metrics;

/// <summary>
/// Writes the limits and the usage of quotas. Only root can create quotas, so other clients cannot add time series.
/// </summary>
internal static class QuotaMetrics
{
    /// <summary>
    /// The maximum length of the quota metrics' text. It is limited because anyone can request metrics without
    /// authentication. The quotas that are closest to their limits are written first.
    /// </summary>
    public const int CharactersMax = 1 << 20;

    /// <summary>The approximate length of a sample line, excluding the prefix or user name.</summary>
    private const int SampleCharacters = 64;

    /// <summary>
    /// Writes the series of all quotas. One whose name the caller may not see is labelled with its position instead, so
    /// that alerts still work. A hash of the name could be guessed.
    /// </summary>
    public static void Write(PrometheusWriter page, RequestGate gate, TenantVisibility visibility)
    {
        var quotas = gate.Quotas;
        var users = quotas.Users.Count > 0 ? TenantUse.ByUser(gate) : [];
        var all = quotas.Prefixes.SelectMany((use, i) => SeriesOf(use.Quota, i, limit => TenantUse.Of(use, limit)))
            .Concat(quotas.Users.SelectMany((quota, i) => SeriesOf(quota, i, limit =>
                quota.User.Length == 0 ? null : (users.GetValueOrDefault(quota.User) ?? new(quota.User)).Of(limit))))
            .OrderByDescending(series => (series.Used ?? 0) / Math.Max(1, series.Max)).ToList();
        var charactersLeft = CharactersMax;
        var shown = all
            .Select(one => (Series: one, Label: IsVisible(one.Quota) ? LabelOf(one.Quota) : $"hidden-{one.Index + 1}"))
            .TakeWhile(one => TryReserve(one.Label.Length))
            .ToLookup(one => one.Series.Quota is PrefixQuota ? "prefix" : "user");

        Family("prefix", "kvorum_quota_prefix_limit", "The limit of a prefix, in bytes or keys.", one => one.Max);
        Family("prefix", "kvorum_quota_prefix_used", "What a prefix with a limit uses of it.", one => one.Used);
        Family("user", "kvorum_quota_user_limit", "The limit of a user; an empty user is the default.", one => one.Max);
        Family("user", "kvorum_quota_user_used", "What a user with its own limit uses of it.", one => one.Used);
        page.Gauge(
            "kvorum_quota_limits_omitted", "Limits left out, the least used, to keep this page small.",
            all.Count - shown.Sum(kind => kind.Count()));

        bool IsVisible(Quota quota) => quota is PrefixQuota prefix
            ? visibility.HasPrefix(prefix.Prefix)
            : quota is UserQuota { User: var user } && (user.Length == 0 || visibility.HasUser(user));

        bool TryReserve(int labelLength)
        {
            charactersLeft -= 2 * (SampleCharacters + labelLength); // One sample for the limit, and one for the use.
            return charactersLeft >= 0;
        }

        void Family(string kind, string name, string help, Func<Series, double?> valueOf)
        {
            page.Header(name, help, "gauge");
            foreach (var (series, label) in shown[kind])
            {
                if (valueOf(series) is { } value)
                {
                    page.Sample(name, value, (kind, label), ("resource", series.Resource));
                }
            }
        }
    }

    private static IEnumerable<Series> SeriesOf(Quota quota, int index, Func<string, double?> used) =>
        QuotaLimits.Of(quota).Where(limit => limit.Max is not null)
            .Select(limit => new Series(quota, index, limit.Name, limit.Max ?? 0, used(limit.Name)));

    /// <summary>
    /// Returns the Prometheus label value for a quota. Label values must be valid UTF-8 and distinct, so percent signs,
    /// control characters and invalid bytes in a key prefix are escaped as %XX.
    /// </summary>
    private static string LabelOf(Quota quota)
    {
        if (quota is not PrefixQuota { Prefix.Span: var rest })
        {
            return ((UserQuota)quota).User;
        }

        var label = new StringBuilder();
        while (!rest.IsEmpty)
        {
            if (Rune.DecodeFromUtf8(rest, out var rune, out var length) is OperationStatus.Done
                && !Rune.IsControl(rune) && rune.Value != '%')
            {
                label.Append(rune);
            }
            else
            {
                label.Append(CultureInfo.InvariantCulture, $"%{rest[0]:X2}");
                length = 1;
            }

            rest = rest[length..];
        }

        return label.ToString();
    }

    private sealed record Series(Quota Quota, int Index, string Resource, long Max, double? Used);
}
