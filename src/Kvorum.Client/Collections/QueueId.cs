using System.Globalization;
using System.Security.Cryptography;
using System.Text;

namespace Kvorum.Client;

/// <summary>The state of a queue item, stored as the twelfth digit of its id.</summary>
internal enum ItemState
{
    /// <summary>
    /// The item still has the key under which it was enqueued. Items whose ids have another format, such as the random
    /// ids of release 0.4, are also considered to be in this state.
    /// </summary>
    Enqueued = 0,

    /// <summary>
    /// A consumer has reserved the item. The item's id contains a lease id, and the reservation lasts as long as that
    /// lease. No marker key under <c>taken/</c> is used.
    /// </summary>
    Held = 1,

    /// <summary>The item has failed, and is waiting for its next attempt.</summary>
    Retry = 2,

    Dead = 3,
}

/// <summary>
/// A queue item's id: the last 36 hexadecimal digits of its key (docs/layouts.md). The id encodes the item's state, so
/// an item changes state by moving to another key. All ids have the same length, so such a move needs no extra space
/// and cannot be refused by a quota.
/// </summary>
/// <param name="Order">
/// The sort key. For a held item it is the lease id, and for an item that returned to the front of the queue it is the
/// revision at which the item was taken. Otherwise it is a time followed by random bits.
/// </param>
/// <param name="Attempts">
/// The attempts that began before this key was created, including a held item's current one.
/// </param>
/// <param name="IsTimed">
/// Whether the retry delay ends at <see cref="Time"/>, rather than when a marker under <c>taken/</c> expires.
/// </param>
internal readonly record struct QueueId(ItemState State, long Order, long Attempts, bool IsTimed = false)
{
    public const int Length = 36;

    /// <summary>The highest timestamp that fits an enqueued item's id.</summary>
    public const long StampMax = (1L << 48) - 1;

    private const string Zeros = "00000000000";

    /// <summary>
    /// The prefix of ids that contain a timestamp. The digit 4 is at the position of a UUID's version digit, because
    /// every release of <c>kvorum undo</c> checks that digit to recognize a key as a queue item.
    /// </summary>
    private const string Stamped = Zeros + "04";

    // The offsets of the fields in an id, in digits.
    private const int StateAt = 11;
    private const int OrderAt = 12;
    private const int AttemptsAt = 28;
    private const int FlagsAt = 34;

    private const int StampDigits = 12;
    private const int RandomBits = 20;
    private const long AttemptsMax = 0xffffff;

    /// <summary>
    /// The time at which the item's retry delay ends, or at which it became a dead letter. It comes from the clock of
    /// the consumer that wrote this id.
    /// </summary>
    public DateTimeOffset Time => DateTimeOffset.FromUnixTimeMilliseconds(Order >>> RandomBits);

    /// <summary>
    /// Whether the item goes to the front of the queue, ahead of the waiting items, when it becomes available again.
    /// </summary>
    public bool IsAtFront => this is { State: ItemState.Retry, Order: <= StampMax }
        or { State: ItemState.Held, Attempts: < QueueWriter.AttemptsInPlace };

    public static QueueId At(ItemState state, DateTimeOffset time, long attempts, bool isTimed = false) => new(
        state, (time.ToUnixTimeMilliseconds() << RandomBits) + RandomNumberGenerator.GetInt32(1 << RandomBits),
        attempts, isTimed);

    /// <summary>Converts a time to a timestamp, in tenths of a millisecond since 1970.</summary>
    public static long StampAt(DateTimeOffset time) =>
        Math.Clamp((time - DateTimeOffset.UnixEpoch).Ticks / (TimeSpan.TicksPerMillisecond / 10), 0, StampMax);

    /// <summary>Reads the id at the end of a key.</summary>
    public static QueueId Of(ReadOnlySpan<byte> key)
    {
        var id = IdOf(key);
        return id.StartsWith(Zeros, StringComparison.Ordinal) && id[StateAt] is >= '1' and <= '3'
            && Hex(id[OrderAt..AttemptsAt]) is { } order && Hex(id[AttemptsAt..FlagsAt]) is { } attempts
                ? new((ItemState)(id[StateAt] - '0'), order, attempts, id[^1] == '1')
                : default;
    }

    /// <summary>
    /// Returns how many attempts were made to process a dead letter. Returns null if its id does not contain the
    /// number, as with ids written by release 0.4.
    /// </summary>
    public static long? DeadAttemptsOf(ReadOnlySpan<byte> key) =>
        Of(key) is { State: ItemState.Dead } id ? id.Attempts : null;

    /// <summary>The common prefix of all ids with this state.</summary>
    public static string First(ItemState state) => $"{Zeros}{(int)state}";

    /// <summary>The common prefix of all ids with this timestamp.</summary>
    public static string First(long stamp) => string.Create(CultureInfo.InvariantCulture, $"{Stamped}{stamp:x12}");

    /// <summary>
    /// Generates the id prefix that all items of one enqueue call share: the timestamp followed by random digits. An
    /// item's id is this prefix plus its four-digit index within the call.
    /// </summary>
    public static string Draw(long stamp) => string.Create(
        CultureInfo.InvariantCulture, $"{First(stamp)}{RandomNumberGenerator.GetInt32(1 << 28):x7}");

    public static long? StampOf(ReadOnlySpan<byte> key)
    {
        var id = IdOf(key);
        return id.StartsWith(Stamped, StringComparison.Ordinal) ? Hex(id.Substring(Stamped.Length, StampDigits)) : null;
    }

    public override string ToString() => string.Create(
        CultureInfo.InvariantCulture,
        $"{First(State)}{Order:x16}{Math.Min(Attempts, AttemptsMax):x6}{(IsTimed ? 1 : 0):x2}");

    private static string IdOf(ReadOnlySpan<byte> key) =>
        key.Length > Length && key[^(Length + 1)] == '/' ? Encoding.Latin1.GetString(key[^Length..]) : "";

    private static long? Hex(string digits) =>
        long.TryParse(digits, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var value)
            ? value
            : null;
}
