using Kvorum.Kv;

namespace Kvorum.Server.Mirror;

/// <summary>Every limit of a mirror, with its unit.</summary>
internal static class MirrorLimits
{
    /// <summary>A problem may quote whatever the Redis server sent.</summary>
    public const int ProblemLengthMax = 1_024;

    /// <summary>Rows written or compared at once.</summary>
    public const int PageRowsMax = 1_000;

    /// <summary>Bytes of keys and values after which a page ends; the last row may pass it.</summary>
    public const int PageBytesMax = 1 << 20;

    /// <summary>
    /// Bytes of changes read from the store's history at once, when the mirror is far behind: 16 MiB. Each time all
    /// keys are looked at.
    /// </summary>
    public const int HistoryBytesMax = HistoryQuery.BytesMax;

    /// <summary>Rows looked at for one page, when few of them are wanted.</summary>
    public const int PageLookedAtMax = 100_000;

    /// <summary>About as many keys a Redis server names at once.</summary>
    public const int ScanKeys = 1_000;

    /// <summary>Keys on leases whose expiry is moved at once.</summary>
    public const int RenewedKeysMax = 5_000;

    /// <summary>Commands awaiting a response; one transaction may span several such windows.</summary>
    public const int PipelinedRequestsMax = 2_048;

    /// <summary>For a connection, and for each part of an answer.</summary>
    public static readonly TimeSpan AnswerMax = TimeSpan.FromSeconds(10);

    /// <summary>Before the next attempt; doubles up to <see cref="PauseMax"/>.</summary>
    public static readonly TimeSpan PauseMin = TimeSpan.FromMilliseconds(200);

    public static readonly TimeSpan PauseMax = TimeSpan.FromSeconds(10);

    /// <summary>How soon the log index follows when no key changes, and leases are looked at.</summary>
    public static readonly TimeSpan TendInterval = TimeSpan.FromMilliseconds(250);

    /// <summary>How often a mirror without changes says that it is there.</summary>
    public static readonly TimeSpan AliveInterval = TimeSpan.FromSeconds(1);

    /// <summary>A mirror that has said nothing for so long is gone: another node may take its place.</summary>
    public static readonly TimeSpan AliveMax = TimeSpan.FromSeconds(12);

    /// <summary>
    /// A leased key ends in Redis so long after its lease would, by itself, when the node is gone. While the node is
    /// there the key ends when the cluster says so.
    /// </summary>
    public static readonly TimeSpan LeaseGrace = TimeSpan.FromSeconds(10);

    /// <summary>How often a long resynchronisation says how far it is.</summary>
    public static readonly TimeSpan ProgressInterval = TimeSpan.FromSeconds(5);
}
