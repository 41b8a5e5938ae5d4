using System.Globalization;
using System.Text;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Http;

/// <summary>The query parameters a route may allow.</summary>
[Flags]
internal enum QueryFields
{
    None = 0,
    Consistency = 1,
    At = 2,
    KeyEncoding = 4,
    Prefix = 8,
    Limit = 16,
    Sort = 32,
    KeysOnly = 64,
    CountOnly = 128,
    Cursor = 256,
    DryRun = 512,
    After = 1024,
    OwnOnly = 2048,
    Delimiter = 4096,
    From = 8192,
    Ttl = 16384,
    User = 32768,
    Time = 1 << 20,
}

/// <summary>
/// The parsed query parameters of a request. An unknown, repeated or invalid one causes an error that names it.
/// </summary>
internal readonly struct QueryOptions()
{
    /// <summary>The end of the year 9999, in Unix milliseconds.</summary>
    private const long TimeMax = 253_402_300_799_999;

    private const string SortsExpected =
        "one of key, createRevision, modRevision, version, or one of these after a minus sign";

    /// <summary>The parameters that are present.</summary>
    public QueryFields Given { get; init; }

    public Consistency Consistency { get; init; } = Consistency.Linearizable;

    /// <summary>The revision to read at; 0 for the newest.</summary>
    public long At { get; init; }

    /// <summary>
    /// Whether the key in the path is base64url-encoded, which allows keys that a URL path cannot express.
    /// </summary>
    public bool IsKeyBase64 { get; init; }

    public byte[] Prefix { get; init; } = [];

    /// <summary>The separator that groups keys into folders; empty for a flat listing.</summary>
    public byte[] Delimiter { get; init; } = [];

    /// <summary>The first key to list; empty to start at the beginning.</summary>
    public byte[] From { get; init; } = [];

    public int Limit { get; init; } = RestLimits.PageItemsDefault;

    public SortTarget SortTarget { get; init; } = SortTarget.Key;

    public bool IsDescending { get; init; }

    public bool KeysOnly { get; init; }

    public bool CountOnly { get; init; }

    public string? Cursor { get; init; }

    /// <summary>Whether to only report the result of a change, without making it.</summary>
    public bool IsDryRun { get; init; }

    /// <summary>The sequence number of the last event that the client has; null if not given.</summary>
    public long? After { get; init; }

    /// <summary>Whether to return only this node's data.</summary>
    public bool IsOwnOnly { get; init; }

    /// <summary>How long the written key lives; 0 for no expiry.</summary>
    public long TtlSeconds { get; init; }

    /// <summary>The "time" parameter, in Unix milliseconds; null if not given.</summary>
    public long? Time { get; init; }

    public string? User { get; init; }

    /// <summary>
    /// The validated user name. An empty one is rejected, because it usually comes from an unset variable.
    /// </summary>
    public string RequiredUser => User is { Length: > 0 } && AuthLimits.CheckName(User) is null
        ? User
        : throw Wrong("user", $"a name of 1 to {AuthLimits.NameBytesMax} bytes without control characters", User);

    /// <summary>The "prefix" parameter. Throws if it is longer than the prefix of a quota may be.</summary>
    public byte[] ShortPrefix => Prefix.Length <= PrefixQuota.PrefixBytesMax
        ? Prefix
        : throw new ProblemException(
            Problem.BadQuery,
            $"Query parameter 'prefix': expected at most {PrefixQuota.PrefixBytesMax} bytes, found {Prefix.Length}.");

    /// <exception cref="ProblemException">A parameter is unknown, repeated, or has a wrong value.</exception>
    public static QueryOptions Parse(ReadOnlySpan<char> query, QueryFields allowed)
    {
        var options = new QueryOptions();
        while (!query.IsEmpty)
        {
            var end = query.IndexOf('&');
            var pair = end < 0 ? query : query[..end];
            query = end < 0 ? default : query[(end + 1)..];
            if (!pair.IsEmpty)
            {
                options = options.With(pair, allowed);
            }
        }

        return options;
    }

    private QueryOptions With(ReadOnlySpan<char> pair, QueryFields allowed)
    {
        var equals = pair.IndexOf('=');
        var encodedName = equals < 0 ? pair : pair[..equals];
        var encodedValue = equals < 0 ? default : pair[(equals + 1)..];
        var name = TextOf(encodedName, encodedName);
        var field = FieldOf(name);
        if (field is QueryFields.None || (allowed & field) == 0)
        {
            throw new ProblemException(
                Problem.BadQuery, $"Query parameter {Problem.Quote(name)}: expected {NamesOf(allowed)}.");
        }

        if ((Given & field) != 0)
        {
            throw new ProblemException(Problem.BadQuery, $"Query parameter '{name}': expected once, found twice.");
        }

        return (this with { Given = Given | field }).WithValue(field, name, encodedValue, hasValue: equals >= 0);
    }

    private QueryOptions WithValue(QueryFields field, string name, ReadOnlySpan<char> encoded, bool hasValue)
    {
        if (field is QueryFields.Prefix or QueryFields.From or QueryFields.Delimiter)
        {
            var most = field is QueryFields.Delimiter ? RestLimits.DelimiterBytesMax : KvLimits.KeyBytesMax;
            var bytes = Percent.TryDecodeForm(encoded, out var found) && found.Length <= most
                ? found
                : throw Wrong(name, $"at most {most} percent-encoded bytes", encoded);
            return field switch
            {
                QueryFields.Prefix => this with { Prefix = bytes },
                QueryFields.From => this with { From = bytes },
                _ => this with { Delimiter = bytes },
            };
        }

        var value = TextOf(name, encoded);
        return field switch
        {
            QueryFields.Consistency => this with { Consistency = ConsistencyOf(name, value) },
            QueryFields.At => this with { At = NumberOf(name, value, long.MaxValue) },
            QueryFields.KeyEncoding => this with { IsKeyBase64 = IsBase64(name, value) },
            QueryFields.Limit => this with { Limit = (int)NumberOf(name, value, RestLimits.PageItemsMax) },
            QueryFields.Sort => WithSort(name, value),
            QueryFields.KeysOnly => this with { KeysOnly = FlagOf(name, value, hasValue) },
            QueryFields.DryRun => this with { IsDryRun = FlagOf(name, value, hasValue) },
            QueryFields.After => this with { After = NumberOf(name, value, long.MaxValue, min: 0) },
            QueryFields.OwnOnly => this with { IsOwnOnly = FlagOf(name, value, hasValue) },
            QueryFields.CountOnly => this with { CountOnly = FlagOf(name, value, hasValue) },
            QueryFields.Ttl => this with { TtlSeconds = NumberOf(name, value, LeaseGrant.TtlSecondsMax) },
            QueryFields.Time => this with { Time = NumberOf(name, value, TimeMax, min: 0) },
            QueryFields.User => this with { User = value },
            _ => this with { Cursor = value },
        };
    }

    private static QueryFields FieldOf(string name) => name switch
    {
        "consistency" => QueryFields.Consistency,
        "at" => QueryFields.At,
        "keyEncoding" => QueryFields.KeyEncoding,
        "prefix" => QueryFields.Prefix,
        "limit" => QueryFields.Limit,
        "sort" => QueryFields.Sort,
        "keysOnly" => QueryFields.KeysOnly,
        "countOnly" => QueryFields.CountOnly,
        "cursor" => QueryFields.Cursor,
        "dryRun" => QueryFields.DryRun,
        "after" => QueryFields.After,
        "ownOnly" => QueryFields.OwnOnly,
        "delimiter" => QueryFields.Delimiter,
        "from" => QueryFields.From,
        "ttl" => QueryFields.Ttl,
        "time" => QueryFields.Time,
        "user" => QueryFields.User,
        _ => QueryFields.None,
    };

    private static string NamesOf(QueryFields allowed)
    {
        string[] names =
        [
            "consistency", "at", "keyEncoding", "prefix", "limit", "sort", "keysOnly", "countOnly", "cursor", "dryRun",
            "after", "ownOnly", "delimiter", "from", "ttl", "time", "user",
        ];
        var known = names.Where(name => (allowed & FieldOf(name)) != 0).ToArray();
        return known.Length == 0 ? "no parameters" : "one of " + string.Join(", ", known);
    }

    private static string TextOf(ReadOnlySpan<char> name, ReadOnlySpan<char> encoded) =>
        Percent.TryDecodeForm(encoded, out var bytes) && System.Text.Unicode.Utf8.IsValid(bytes)
            ? Encoding.UTF8.GetString(bytes)
            : throw Wrong(name, "percent-encoded UTF-8", encoded);

    private static Consistency ConsistencyOf(string name, string value) => value switch
    {
        "linearizable" => Consistency.Linearizable,
        "local" => Consistency.Local,
        _ => throw Wrong(name, "linearizable or local", value),
    };

    private static bool IsBase64(string name, string value) => value switch
    {
        "percent" => false,
        "base64url" => true,
        _ => throw Wrong(name, "percent or base64url", value),
    };

    private QueryOptions WithSort(string name, string value)
    {
        var isDescending = value.StartsWith('-');
        var target = (isDescending ? value[1..] : value) switch
        {
            "key" => SortTarget.Key,
            "createRevision" => SortTarget.CreateRevision,
            "modRevision" => SortTarget.ModRevision,
            "version" => SortTarget.Version,
            _ => throw Wrong(name, SortsExpected, value),
        };
        return this with { SortTarget = target, IsDescending = isDescending };
    }

    private static bool FlagOf(string name, string value, bool hasValue) => value switch
    {
        "" when !hasValue => true,
        "true" => true,
        "false" => false,
        _ => throw Wrong(name, "true or false", value),
    };

    private static long NumberOf(string name, string value, long max, long min = 1) =>
        long.TryParse(value, NumberStyles.None, CultureInfo.InvariantCulture, out var number)
            && number >= min && number <= max
            ? number
            : throw Wrong(
                name, string.Create(CultureInfo.InvariantCulture, $"a whole number from {min} to {max}"), value);

    private static ProblemException Wrong(ReadOnlySpan<char> name, string expected, ReadOnlySpan<char> found) =>
        new(
            Problem.BadQuery,
            $"Query parameter {Problem.Quote(name)}: expected {expected}, found {Problem.Quote(found)}.");
}
