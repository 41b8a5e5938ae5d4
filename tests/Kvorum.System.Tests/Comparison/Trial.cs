namespace Kvorum.SystemTests.Comparison;

internal enum ClientKind
{
    Go,
    GoWithOneAttempt,
    GoRequiringLeader,
    Library,
    Python,
}

/// <summary>The endpoints of a client. The first, and a balancer's first choice, is the bad member.</summary>
internal enum Route
{
    OneEndpoint,
    ThreeEndpoints,
    Balancer,
}

/// <summary>What a client has done before the fault.</summary>
internal enum ClientPast
{
    New,

    /// <summary>It has made a write.</summary>
    Connected,

    /// <summary>It holds a lock, and watches an idle and a busy key.</summary>
    Holding,
}

internal enum ResultSize
{
    Small,
    Large,
    LargeOnThinLink,
}

/// <summary>The link to the first endpoint holds one direction back, from the call's start.</summary>
internal sealed record Pause(int Seconds, bool OfResponses);

/// <summary>One call by a client of its own.</summary>
/// <param name="DeadlineSeconds">0 for none.</param>
internal sealed record Trial(ClientKind Client, Route Route, string Call, int DeadlineSeconds)
{
    /// <summary>From the start of the cluster's state.</summary>
    public TimeSpan StartsAfter { get; init; }

    /// <summary>How much later a repetition starts; negative if earlier.</summary>
    public TimeSpan Shift { get; init; }

    public ClientPast Past { get; init; }

    public ResultSize Size { get; init; }

    public Pause? Pause { get; init; }

    public bool IsGo => Client is not (ClientKind.Library or ClientKind.Python);

    public string[] Parts =>
        Past is ClientPast.Holding ? [Report.Call, Report.IdleWatch, Report.BusyWatch, Report.Lock] : [Report.Call];

    public override string ToString() =>
        $"{Past} {Client}, {Route}, {Call}, {Size}, "
        + $"{(DeadlineSeconds == 0 ? "no deadline" : $"deadline {DeadlineSeconds} s")}"
        + $", at {StartsAfter.TotalSeconds:0.0} s"
        + (Pause is null ? "" : $", {(Pause.OfResponses ? "responses" : "requests")} pause {Pause.Seconds} s");
}
