namespace Kvorum.Server.Grpc;

/// <summary>What a check does with a call. All but the first also close the connection, if that is due.</summary>
internal enum Verdict
{
    /// <summary>The call goes on. In the node it can still fail, for example with "no leader".</summary>
    Serve,

    CloseAndServe,

    /// <summary>The call goes on once the node is no longer detached, and is refused after the wait.</summary>
    WaitWhileDetached,

    /// <summary>The call goes on once the node is no longer warming up, and is refused after the wait.</summary>
    WaitWhileWarmingUp,

    Refuse,
}

/// <param name="Wait">The longest wait, for the two verdicts that wait.</param>
internal readonly record struct ReferralDecision(Verdict Verdict, TimeSpan Wait = default)
{
    public static ReferralDecision Serve => new(Verdict.Serve);

    /// <summary>Whether the call is a watch that is served after all if its connection keeps returning.</summary>
    public bool IsCounted { get; init; }
}
