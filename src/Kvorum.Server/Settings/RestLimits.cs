using Kvorum.Kv;

namespace Kvorum.Server.Settings;

/// <summary>The limits of the HTTP API. The limits on request bodies are in <see cref="RequestLimits"/>.</summary>
internal static class RestLimits
{
    /// <summary>
    /// The request line limit for Kestrel. It fits the longest key, fully percent-encoded in the path or as a cursor,
    /// plus the method and other parameters.
    /// </summary>
    public const int RequestLineBytesMax = 3 * KvLimits.KeyBytesMax + 4096;

    /// <summary>The maximum number of items on a page of keys.</summary>
    public const int PageItemsMax = 10_000;

    /// <summary>The maximum length of the delimiter parameter, in bytes.</summary>
    public const int DelimiterBytesMax = 16;

    /// <summary>A listing stops counting a folder's keys at this number.</summary>
    public const int FolderKeysMax = 1000;

    /// <summary>The default number of items on a page.</summary>
    public const int PageItemsDefault = 100;

    /// <summary>A page ends once its keys and values reach this size.</summary>
    public const int PageBytesMax = 4 * 1024 * 1024;

    /// <summary>The longest idempotency key, in characters.</summary>
    public const int IdempotencyKeyMax = 255;

    /// <summary>The maximum number of rows that one read inside a transaction returns.</summary>
    public const int TxnReadRowsMax = 1000;

    /// <summary>The maximum number of client URLs per member.</summary>
    public const int MemberUrlsMax = 16;

    /// <summary>The longest URL of a member, in characters.</summary>
    public const int MemberUrlCharactersMax = 256;

    /// <summary>The maximum characters of client input quoted in an error.</summary>
    public const int EchoMax = 80;

    /// <summary>
    /// The maximum bytes of a rejected body that are read and discarded, so that the client receives the response.
    /// </summary>
    public const int DiscardBytesMax = 16 * 1024 * 1024;

    /// <summary>The time limit for discarding a rejected body.</summary>
    public static readonly TimeSpan DiscardTimeMax = TimeSpan.FromSeconds(5);
}
