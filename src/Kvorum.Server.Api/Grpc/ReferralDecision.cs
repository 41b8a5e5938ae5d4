namespace Kvorum.Server.Api.Grpc;

/// <summary>What a check does with a call. All but the first also close the connection, if that is due.</summary>
internal enum Verdict
{
    /// <summary>The call goes on. In the node it can still fail, for example with "no leader".</summary>
    Serve,

    CloseAndServe,

    /// <summary>The call goes on once the node is no longer warming up, and is refused after the wait.</summary>
    WaitWhileWarmingUp,

    /// <summary>The call goes on once the node is no longer detached, and is refused after the wait.</summary>
    WaitWhileDetached,

    /// <summary>
    /// A watch is served if its connection keeps returning. Otherwise it is as <see cref="WaitWhileDetached"/>.
    /// </summary>
    CountWatch,
}

/// <param name="Wait">The longest wait, for the verdicts that wait. Zero or less refuses at once.</param>
internal readonly record struct ReferralDecision(Verdict Verdict, TimeSpan Wait = default);
