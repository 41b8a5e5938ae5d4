namespace Kvorum.Client;

/// <summary>
/// The settings of one queue worker, which can be bound from configuration. A worker reads them when it starts. Only a
/// worker with these options stores <see cref="DeadLetter{T}.Error"/>.
/// </summary>
public sealed class QueueWorkerOptions
{
    internal const int HandlersMax = 1_000;

    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    /// <summary>Below a day, because configuration reads a bare number, such as "30", as days.</summary>
    private static readonly TimeSpan TimeMax = TimeSpan.FromDays(1) - Second;

    /// <summary>How many jobs run at a time: 1 (default) to 1,000. Each needs a lease.</summary>
    public int ConcurrencyMax { get; set; } = 1;

    /// <summary>
    /// The number of attempts after which an item becomes a dead letter, at least 1. With the default delays, 5
    /// attempts last 14 s, and 21 an hour. Null for the queue's <see cref="DistributedQueue{T}.AttemptsMax"/>.
    /// </summary>
    public int? AttemptsMax { get; set; }

    /// <summary>
    /// The delay after the second failed attempt, which doubles after each further one: from 1 s to
    /// <see cref="RetryDelayMax"/>. Null for 2 s. The first failure is retried at once.
    /// </summary>
    public TimeSpan? RetryDelay { get; set; }

    /// <summary>The longest delay between attempts: from 1 s to 5 minutes (default).</summary>
    public TimeSpan RetryDelayMax { get; set; } = QueueWriter.DelayMax;

    /// <summary>
    /// The time after which a handler's token fires and its attempt fails, even if it then returns normally. The item
    /// stays reserved until the handler returns. At least 1 ms and less than a day; null for no limit.
    /// </summary>
    public TimeSpan? JobTimeout { get; set; }

    /// <summary>
    /// How long an item stays reserved for a process that has failed: at least 1 s and less than a day. Null for the
    /// queue's time, which is 10 s by default.
    /// </summary>
    public TimeSpan? Ttl { get; set; }

    /// <summary>
    /// Whether a dead letter's error has the exception's message as well as its type. A message can contain secrets,
    /// and everybody who may read the queue can read it.
    /// </summary>
    public bool StoresErrorMessages { get; set; }

    /// <summary>Checks the values, as a worker does when it starts.</summary>
    /// <exception cref="ArgumentException">A value is out of range; the message names it.</exception>
    public void Validate()
    {
        Require(nameof(ConcurrencyMax), ConcurrencyMax, 1, HandlersMax);
        Require(nameof(AttemptsMax), AttemptsMax, 1, int.MaxValue);
        Require(nameof(RetryDelayMax), RetryDelayMax, Second, QueueWriter.DelayMax);
        Require(nameof(RetryDelay), RetryDelay, Second, RetryDelayMax, $" ({nameof(RetryDelayMax)})");
        Require(nameof(JobTimeout), JobTimeout, TimeSpan.FromMilliseconds(1), TimeMax);
        Require(nameof(Ttl), Ttl, Second, TimeMax);
    }

    private static void Require<T>(string name, T? value, T min, T max, string maxSource = "")
        where T : struct, IComparable<T>
    {
        if (value is { } found && (found.CompareTo(min) < 0 || found.CompareTo(max) > 0))
        {
            var hint = found is TimeSpan { Days: > 0 } ? " Write a time as hh:mm:ss; a bare number means days." : "";
            throw new ArgumentException($"{name}: expected {min} to {max}{maxSource}, found {found}.{hint}");
        }
    }
}
