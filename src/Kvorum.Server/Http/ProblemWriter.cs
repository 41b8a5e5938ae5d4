using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Auth;
using Kvorum.Server.Documents;
using Kvorum.Server.Load;
using Kvorum.Server.Requests;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Http;

/// <summary>Writes failures as problem details (RFC 9457).</summary>
internal static class ProblemWriter
{
    public const string ContentType = "application/problem+json";

    /// <summary>The value of the Retry-After header for a transient failure, in seconds.</summary>
    private const string RetryAfterSeconds = "1";

    /// <summary>Stops browsers from interpreting a stored value as a page or script.</summary>
    public static void ForbidSniffing(HttpResponse response) => response.Headers.XContentTypeOptions = "nosniff";

    /// <summary>Maps a node's exception to a problem.</summary>
    public static Problem Of(KvorumException failure) => failure switch
    {
        CallerRefusedException { Refusal: Refusal.PermissionDenied } => Problem.PermissionDenied,
        CallerRefusedException { Refusal: Refusal.TooManyLogins } => Problem.TooManyLogins,
        CallerRefusedException => Problem.Unauthenticated,
        NoLeaderException or AuthUnknownException => Problem.NoLeader,
        OverloadedException => Problem.Overloaded,
        QuotaExceededException { Excess.Resource: QuotaResource.Bytes or QuotaResource.Keys } => Problem.PrefixQuota,
        QuotaExceededException => Problem.UserQuota,
        ExceedsBudgetException => Problem.TooLarge,
        DiskFullException => Problem.DiskFull,
        ClusterCorruptException => Problem.ClusterCorrupt,
        OutcomeUnknownException => Problem.OutcomeUnknown,
        ProposalDroppedException => Problem.ProposalDropped,
        ReadTimeoutException => Problem.ReadTimeout,
        NodeImpairedException or WithdrawnException => Problem.NodeImpaired,
        NodeStoppedException => Problem.NodeStopped,
        MemberChangeRefusedException => Problem.ChangeRefused,
        ClusterVersionException => Problem.ClusterVersion,
        MigratingException => Problem.Migrating,
        _ => Problem.Internal,
    };

    /// <summary>
    /// Returns the error message to show to a client. If the node has stopped, the message omits the cause, which may
    /// contain file paths.
    /// </summary>
    public static string DetailOf(KvorumException failure) =>
        failure is NodeStoppedException ? "The node has stopped; use another node." : failure.Message;

    /// <summary>Throws the problem that corresponds to a command's status, unless the command succeeded.</summary>
    /// <exception cref="ProblemException">Any status but <see cref="CommandStatus.Ok"/>.</exception>
    public static void Check(CommandStatus status, long revision, long compactedRevision = 0)
    {
        switch (status)
        {
            case CommandStatus.Ok:
                return;
            case CommandStatus.NotAList:
                throw new ProblemException(Problem.NotAList, "Append: expected a JSON array of strings under the key.");
            case CommandStatus.ValueTooLarge:
                throw new ProblemException(
                    Problem.TooLarge,
                    $"Append: expected a list of at most {KvLimits.ValueBytesMax} bytes, found more.");
            case CommandStatus.ResponseTooLarge:
                throw new ProblemException(Problem.TooLarge, $"Transaction: {OversizedResponse.Refused}.");
            case CommandStatus.DeleteTooLarge:
                throw new ProblemException(Problem.TooLarge, $"Delete: {OversizedResponse.DeleteRefused}.");
            case CommandStatus.Compacted:
                throw new ProblemException(
                    Problem.Compacted,
                    compactedRevision > 0
                        ? $"Revision: expected {compactedRevision} or newer, found a compacted one."
                        : "Revision: the requested revision has been compacted.");
            case CommandStatus.FutureRevision:
                throw new ProblemException(
                    Problem.FutureRevision,
                    $"Revision: expected at most {revision}, found a newer one.");
            case CommandStatus.SpaceExceeded:
                throw new ProblemException(
                    Problem.SpaceExceeded,
                    "Alarm NOSPACE: writes fail until there is room again; 'kvorum doctor' says what to do. "
                    + "Reads and deletes still work.");
            case CommandStatus.TooManyLeases:
                throw new ProblemException(
                    Problem.SpaceExceeded, "There is no room for another lease, which a key with a ttl needs.");
            case CommandStatus.TooManyQuotas:
                throw new ProblemException(
                    Problem.SpaceExceeded, $"Quotas: expected at most {Quota.CountMax}; remove one first.");
            case CommandStatus.LeaseNotFound:
                throw new ProblemException(Problem.ProposalDropped, "The ttl passed before the key was written.");
            case CommandStatus.ClusterCorrupt:
                throw new ProblemException(
                    Problem.ClusterCorrupt, "Alarm CORRUPT: requests fail until the alarm is cleared.");
            case CommandStatus.Migrating:
                throw new MigratingException();
            case CommandStatus.MigrationRefused:
                throw new ProblemException(
                    Problem.MigrationRefused, "The step does not fit the phase of the migration or the store's state.");
            case CommandStatus.DuplicateKey:
                throw new ProblemException(
                    Problem.BadBody,
                    "Transaction: expected each key to be written once, found one twice.");
            default:
                throw new ProblemException(
                    Problem.IdempotencyKeyReused,
                    $"Header '{RequestHeaders.IdempotencyKey}': expected a new key for a new request.");
        }
    }

    public static async Task WriteAsync(
        HttpContext http, Problem problem, string detail, ProblemException? cause = null)
    {
        var response = http.Response;
        if (response.HasStarted)
        {
            // It is too late for an error status. Abort, so that the partial response cannot look complete.
            http.Abort();
            return;
        }

        // Exempt the error response from the memory budget, so that it cannot be rejected for lack of memory. The
        // request's own reservation has already been released.
        http.Features.Set<RequestMemory>(null);
        response.Clear();
        ForbidSniffing(response);
        if (problem.IsTransient)
        {
            response.Headers.RetryAfter = RetryAfterSeconds;
        }

        if (problem == Problem.Unauthenticated)
        {
            // Offer Basic authentication only to programs. A browser would prompt for the credentials, and then attach
            // them to requests that other sites' pages make.
            response.Headers.WWWAuthenticate = Origins.IsFromBrowser(http.Request.Headers)
                ? "Bearer realm=\"kvorum\""
                : new[] { "Basic realm=\"kvorum\", charset=\"UTF-8\"", "Bearer realm=\"kvorum\"" };
        }

        if (cause?.Allow is { } allow)
        {
            response.Headers.Allow = allow;
        }

        if (cause?.CurrentRevision is > 0 and var current)
        {
            response.Headers.ETag = RequestHeaders.TagOf(current);
        }

        using var body = new ResponseBuffer();
        WriteBody(body, http, problem, detail, cause);
        if (problem == Problem.TooLarge)
        {
            // Close the connection afterwards, rather than read all of the oversized body.
            response.Headers.Connection = HttpProtocol.IsHttp11(http.Request.Protocol) ? "close" : default;
        }

        await body.SendAsync(http, problem.Status, ContentType).ConfigureAwait(false);
        if (problem == Problem.TooLarge)
        {
            await response.CompleteAsync().ConfigureAwait(false);
            await RequestBody.DiscardAsync(http).ConfigureAwait(false);
        }
    }

    /// <summary>Whether the client can retry without the risk of applying the request twice.</summary>
    private static bool IsRetrySafe(HttpContext http, Problem problem) =>
        problem.Outcome is not Outcome.Unknown
        || HttpMethods.IsGet(http.Request.Method)
        || HttpMethods.IsHead(http.Request.Method)
        || http.Request.Headers.ContainsKey(RequestHeaders.IdempotencyKey);

    private static void WriteBody(
        ResponseBuffer body, HttpContext http, Problem problem, string detail, ProblemException? cause)
    {
        using var json = body.OpenJson();
        json.WriteStartObject();
        json.WriteString("type"u8, problem.Type);
        json.WriteString("title"u8, problem.Title);
        json.WriteNumber("status"u8, problem.Status);
        json.WriteString("detail"u8, detail);
        json.WriteString("retry"u8, IsRetrySafe(http, problem) ? "safe"u8 : "unsafe"u8);
        json.WriteString("outcome"u8, Problem.NameOf(problem.Outcome));
        if (cause?.CurrentRevision is { } current)
        {
            json.WriteNumber("currentRevision"u8, current);
        }

        foreach (var (name, value) in cause?.More ?? [])
        {
            ServerJson.Write(json, name, value);
        }

        json.WriteEndObject();
        json.Flush();
    }
}
