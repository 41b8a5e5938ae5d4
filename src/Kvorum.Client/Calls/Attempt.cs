using Kvorum.Protocol.Grpc;

namespace Kvorum.Client;

/// <summary>The result of sending a request once to one endpoint.</summary>
/// <param name="Outcome">The classification that decides whether to fail over.</param>
/// <param name="Response">The response; null if there is none.</param>
/// <param name="Code">The status code, which gives the reason if the cluster refused the request.</param>
/// <param name="Problem">A description of the failure; empty on success.</param>
/// <param name="Causes">The failure's causes, in a form that code can test.</param>
internal readonly record struct Attempt<TResponse>(
    AttemptOutcome Outcome, TResponse? Response, GrpcStatusCode Code, string Problem,
    FailureCauses Causes = FailureCauses.None)
{
    public HistoryHints Hints { get; init; }

    /// <summary>Whether the attempt failed by reaching its time limit.</summary>
    public bool IsTimedOut { get; init; }

    public static Attempt<TResponse> Done(TResponse response) =>
        new(AttemptOutcome.Answered, response, GrpcStatusCode.Ok, "");

    public static Attempt<TResponse> Refused(GrpcStatusCode code, string detail) =>
        new(AttemptOutcome.Answered, default, code, detail);

    public static Attempt<TResponse> Failed(bool hadNoEffect, string problem, FailureCauses causes = default) => new(
        hadNoEffect ? AttemptOutcome.NoEffect : AttemptOutcome.Unknown, default, GrpcStatusCode.Unavailable, problem,
        causes);
}
