using System.Text;

namespace Kvorum.Kv;

/// <summary>What a quota limits.</summary>
public enum QuotaResource
{
    Bytes = 0,
    Keys = 1,
    Leases = 2,
    Watchers = 3,
    RequestsPerSecond = 4,
    Work = 5,
}

/// <summary>Describes the quota that a rejected request would have exceeded.</summary>
/// <param name="Subject">The user, or the prefix with unprintable bytes as <c>\xNN</c>.</param>
/// <param name="Use">
/// The usage before the request. For the quota on work per request, it is the work that this request needs, counted
/// only until it exceeded the limit.
/// </param>
public sealed record QuotaExcess(QuotaResource Resource, string Subject, long Use, long Limit)
{
    /// <summary>Returns a message with the quota, its usage and its limit.</summary>
    public override string ToString() => Resource switch
    {
        QuotaResource.Bytes => $"prefix '{Subject}' holds {Use} of {Limit} bytes, and the write does not fit",
        QuotaResource.Keys => $"prefix '{Subject}' holds {Use} of {Limit} keys, and the write does not fit",
        QuotaResource.Leases => $"user '{Subject}' holds {Use} of {Limit} leases",
        QuotaResource.Watchers => $"user '{Subject}' holds {Use} of {Limit} watchers on this node",
        QuotaResource.RequestsPerSecond => $"user '{Subject}' sends {Use} of {Limit} requests per second to this node",
        _ => $"user '{Subject}' may cause {Limit} units of work per transaction, and this one needs {Use} or more; "
            + "compare and read smaller ranges",
    };

    internal static QuotaExcess Of(QuotaResource resource, ReadOnlySpan<byte> prefix, long use, long limit)
    {
        var text = new StringBuilder();
        while (!prefix.IsEmpty)
        {
            var isPrintable = Rune.DecodeFromUtf8(prefix, out var rune, out var length) is 0
                && (rune.Value is >= ' ' and <= '~' and not '\\' || Rune.IsLetterOrDigit(rune));
            text.Append(isPrintable ? rune.ToString() : "\\x" + Convert.ToHexStringLower(prefix[..1]));
            prefix = prefix[(isPrintable ? length : 1)..];
        }

        return new QuotaExcess(resource, text.ToString(), use, limit);
    }
}
