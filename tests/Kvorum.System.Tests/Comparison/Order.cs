namespace Kvorum.SystemTests.Comparison;

/// <summary>
/// A line of JSON for a client program. The program first prints the names of its calls, separated by commas. It then
/// carries out orders concurrently, and prints each <see cref="Report"/> as a line of JSON.
/// </summary>
/// <param name="Action">One of the constants.</param>
internal sealed record Order(string Action)
{
    /// <summary>Connect, make a write or do what <see cref="Holds"/> says, and report "established".</summary>
    public const string Establish = "establish";

    /// <summary>Make the call, with the established client of this id or else a new one.</summary>
    public const string MakeCall = "call";

    /// <summary>Make puts and gets, one at a time, and report them as "call 0", "call 1" and so on.</summary>
    public const string Series = "series";

    /// <summary>Watch the idle key, and report each of its values.</summary>
    public const string Watch = "watch";

    /// <summary>Get <c>/version</c> on a new connection, and report "control" once there is a response.</summary>
    public const string Control = "control";

    /// <summary>Close all clients.</summary>
    public const string Close = "close";

    private static int _lastId;

    public int Id { get; init; }

    public string[] Endpoints { get; init; } = [];

    /// <summary>Where a Go client connects in place of an endpoint's address, which it still names in calls.</summary>
    public Dictionary<string, string> Links { get; init; } = [];

    public string? User { get; init; }

    public string? Password { get; init; }

    /// <summary>The Go client's limit; 0 for its default.</summary>
    public int Attempts { get; init; }

    public bool RequiresLeader { get; init; }

    /// <summary>Whether an established client takes a lock, and watches the idle and the busy key.</summary>
    public bool Holds { get; init; }

    public string Call { get; init; } = "";

    /// <summary>0 for none.</summary>
    public int DeadlineMs { get; init; }

    /// <summary>The prefix of this order's keys. Copy N of the call uses <c>Key/N</c>.</summary>
    public string Key { get; init; } = "";

    public int Copies { get; init; }

    /// <summary>What reads must find. A transaction finds as many bytes under its own key, and deletes it.</summary>
    public StoredValue Value { get; init; } = new("", 0);

    public SharedData Shared { get; init; } = new("", 0, 0);

    public static int NextId() => Interlocked.Increment(ref _lastId);
}

internal sealed record StoredValue(string Key, int Length);

/// <summary>What all calls of a round find in the cluster.</summary>
/// <param name="PeerUrl">A member has it.</param>
/// <param name="Lease">It outlasts the round.</param>
/// <param name="Revision">The values that reads find were written at or after it.</param>
internal sealed record SharedData(string PeerUrl, long Lease, long Revision)
{
    /// <summary>It changes throughout the round.</summary>
    public string BusyKey { get; } = "busy";

    /// <summary>It changes once, after all pauses.</summary>
    public string IdleKey { get; } = "idle";

    /// <summary>The value of that change, and of the busy key from then on.</summary>
    public string LastValue { get; } = "last";

    /// <summary>It has a leader.</summary>
    public string Election { get; } = "election";

    /// <summary>The name of a user and of a role.</summary>
    public string Account { get; } = "known";

    public int LockSeconds { get; } = 10;
}

/// <summary>The end of a call, or of something that an established client holds.</summary>
/// <param name="Part">One of the constants.</param>
internal sealed record Report(int Id, string Part, OutcomeClass Class, string Error)
{
    public const string Established = "established";
    public const string Call = "call";
    public const string Control = "control";

    /// <summary>The value that a crowd's watches get after the scene's fault.</summary>
    public const string FirstWrite = "first write";

    /// <summary>The value that they get after a member's death.</summary>
    public const string SecondWrite = "second write";

    /// <summary>A watch ends at the last value.</summary>
    public const string IdleWatch = "idle watch";

    public const string BusyWatch = "busy watch";

    /// <summary>It is reported only if it is lost.</summary>
    public const string Lock = "lock";
}
