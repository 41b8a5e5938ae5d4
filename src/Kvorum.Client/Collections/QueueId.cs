using System.Globalization;
using System.Security.Cryptography;
using System.Text;

namespace Kvorum.Client;

/// <summary>What an item's id says about it. The value is the id's twelfth digit.</summary>
internal enum ItemState
{
    /// <summary>As it was enqueued. Ids that other code chose, such as the random ones of 0.4, say no more.</summary>
    Enqueued = 0,

    /// <summary>Reserved without a key under <c>taken/</c>, for as long as a lease exists.</summary>
    Held = 1,

    /// <summary>Failed, and waits for its next attempt.</summary>
    Retry = 2,

    Dead = 3,
}

/// <summary>
/// The last 36 hexadecimal digits of an item's key (docs/formats.md). They have one length, so that an item changes its
/// state by moving to another key, which no quota refuses.
/// </summary>
/// <param name="Order">
/// The lease of a held item; otherwise a time in its high bits, and random low bits.
/// For an item that returned to the front, the revision at which it was taken.
/// </param>
/// <param name="Attempts">Those that began before the key was created, including that of a held item.</param>
/// <param name="IsTimed">The delay ends at <see cref="Time"/>, and not with a key under <c>taken/</c>.</param>
internal readonly record struct QueueId(ItemState State, long Order, long Attempts, bool IsTimed = false)
{
    public const int Length = 36;

    /// <summary>An enqueued item's id has room for no higher stamp.</summary>
    public const long StampMax = (1L << 48) - 1;

    private const string Zeros = "00000000000";

    /// <summary>The 4 is that of a random UUID, by which <c>kvorum undo</c> of every release knows an item.</summary>
    private const string Stamped = Zeros + "04";

    private const int RandomBits = 20;
    private const long AttemptsMax = 0xffffff;

    /// <summary>When the delay ends or the item died, by the clock of the consumer that wrote it.</summary>
    public DateTimeOffset Time => DateTimeOffset.FromUnixTimeMilliseconds(Order >>> RandomBits);

    /// <summary>Unless somebody has it, the item is ahead of those that wait, as it was when it was taken.</summary>
    public bool IsAtFront => this is { State: ItemState.Retry, Order: <= StampMax }
        or { State: ItemState.Held, Attempts: < QueueWriter.AttemptsInPlace };

    public static QueueId At(ItemState state, DateTimeOffset time, long attempts, bool isTimed = false) => new(
        state, (time.ToUnixTimeMilliseconds() << RandomBits) + RandomNumberGenerator.GetInt32(1 << RandomBits),
        attempts, isTimed);

    /// <summary>In tenths of a millisecond since 1970.</summary>
    public static long StampAt(DateTimeOffset time) =>
        Math.Clamp((time - DateTimeOffset.UnixEpoch).Ticks / (TimeSpan.TicksPerMillisecond / 10), 0, StampMax);

    /// <summary>Reads the id at the end of a key.</summary>
    public static QueueId Of(ReadOnlySpan<byte> key) =>
        IdOf(key) is var id && id.StartsWith(Zeros, StringComparison.Ordinal) && id[11] is >= '1' and <= '3'
        && Hex(id[12..28]) is { } order && Hex(id[28..34]) is { } attempts
            ? new((ItemState)(id[11] - '0'), order, attempts, id[^1] == '1')
            : default;

    /// <summary>Null if the dead letter's id does not say, as those of release 0.4.</summary>
    public static long? DeadAttemptsOf(ReadOnlySpan<byte> key) =>
        Of(key) is { State: ItemState.Dead } id ? id.Attempts : null;

    /// <summary>What all ids of a state start with.</summary>
    public static string First(ItemState state) => $"{Zeros}{(int)state}";

    /// <summary>What the ids of items with this stamp start with.</summary>
    public static string First(long stamp) => string.Create(CultureInfo.InvariantCulture, $"{Stamped}{stamp:x12}");

    /// <summary>The ids of one enqueue, without the index in their last four digits.</summary>
    public static string Draw(long stamp) => string.Create(
        CultureInfo.InvariantCulture, $"{First(stamp)}{RandomNumberGenerator.GetInt32(1 << 28):x7}");

    public static long? StampOf(ReadOnlySpan<byte> key) =>
        IdOf(key) is var id && id.StartsWith(Stamped, StringComparison.Ordinal) ? Hex(id[13..25]) : null;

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
