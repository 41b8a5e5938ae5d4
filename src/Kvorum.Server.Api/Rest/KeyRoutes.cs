using System.Globalization;
using Kvorum.Kv;
using Kvorum.Server.Auth;
using Kvorum.Server.Http;
using Kvorum.Server.Load;
using Kvorum.Server.Requests;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Api.Rest;

/// <summary>Reads, writes and deletes one key with its raw value: <c>/v1/kv/{key}</c>.</summary>
internal static class KeyRoutes
{
    public const string RevisionHeader = "X-Kvorum-Revision";
    public const string CreateRevisionHeader = "X-Kvorum-Create-Revision";
    public const string VersionHeader = "X-Kvorum-Version";

    private const QueryFields ReadFields = QueryFields.Consistency | QueryFields.At | QueryFields.KeyEncoding;

    public static RestRoute[] Routes() =>
    [
        new(Verbs.Read, "/v1/kv/{*key}", Access.User, GetAsync),
        new(Verbs.Put, "/v1/kv/{*key}", Access.User, PutAsync),
        new(Verbs.Delete, "/v1/kv/{*key}", Access.User, DeleteAsync),
    ];

    private static async Task GetAsync(HttpContext http, RequestTarget target)
    {
        var options = QueryOptions.Parse(target.Query, ReadFields);
        var query = new RangeQuery(KeyOf(target, options), default) { AtRevision = options.At };
        var found = await ClientRequest.Of(http).ReadAsync(query, options.Consistency).ConfigureAwait(false);
        ProblemWriter.Check(found.Status, found.Revision, found.CompactedRevision);
        if (found.Rows.Count == 0)
        {
            throw NotFound();
        }

        var row = found.Rows[0];
        var response = http.Response;
        var headers = response.Headers;
        headers.ETag = RequestHeaders.TagOf(row.ModRevision);
        headers[RevisionHeader] = found.Revision.ToString(CultureInfo.InvariantCulture);
        headers[CreateRevisionHeader] = row.CreateRevision.ToString(CultureInfo.InvariantCulture);
        headers[VersionHeader] = row.Version.ToString(CultureInfo.InvariantCulture);
        var known = http.Request.Headers.IfNoneMatch;
        if (known.Count > 0 && !RequestHeaders.NoneMatchHolds(known, row.ModRevision))
        {
            response.StatusCode = StatusCodes.Status304NotModified;
            return;
        }

        response.ContentType = "application/octet-stream";
        response.ContentLength = row.Value.Length;
        await ResponseBuffer.WriteAsync(http, row.Value).ConfigureAwait(false);
    }

    private static async Task PutAsync(HttpContext http, RequestTarget target)
    {
        var options = QueryOptions.Parse(target.Query, QueryFields.KeyEncoding | QueryFields.Ttl);
        var key = KeyOf(target, options);
        var request = ClientRequest.Of(http);
        var session = RequestHeaders.Session(http);
        var condition = RequestHeaders.Condition(http, key);
        var value = await RequestBody.ReadAsync(http, MemoryCosts.BodyCopies).ConfigureAwait(false);
        var ttlSeconds = options.TtlSeconds == 0 ? 0 : Math.Max(options.TtlSeconds, request.TtlSecondsMin);
        var outcome = await ExpiringPut.RunAsync(
            request, new Put(key, value) { TtlSeconds = ttlSeconds }, session, put => condition is null
                ? ProposeAsync(http, put with { Session = session })
                : ProposeIfAsync(http, condition, new TxnOperation { Put = put }, session)).ConfigureAwait(false);
        var isCreated = condition is { Target: CompareTarget.Version, Operator: CompareOperator.Equal };
        Respond(
            http,
            isCreated ? StatusCodes.Status201Created : StatusCodes.Status204NoContent,
            outcome.Revision,
            modRevision: outcome.Revision);
    }

    private static async Task DeleteAsync(HttpContext http, RequestTarget target)
    {
        var key = KeyOf(target, QueryOptions.Parse(target.Query, QueryFields.KeyEncoding));
        var session = RequestHeaders.Session(http);
        var condition = RequestHeaders.Condition(http, key);
        var delete = new DeleteRange(key, default);
        var done = condition is null
            ? await ProposeAsync(http, delete with { Session = session }).ConfigureAwait(false)
            : await ProposeIfAsync(http, condition, new TxnOperation { DeleteRange = delete }, session)
                    .ConfigureAwait(false);
        if (done.Count == 0)
        {
            throw NotFound();
        }

        Respond(http, StatusCodes.Status204NoContent, done.Revision, modRevision: null);
    }

    private static byte[] KeyOf(RequestTarget target, QueryOptions options) =>
        KeyText.FromPath(target.Path["/v1/kv/".Length..], options.IsKeyBase64);

    private static ProblemException NotFound() =>
        new(Problem.KeyNotFound, "The key does not exist.");

    private static void Respond(HttpContext http, int status, long revision, long? modRevision)
    {
        var response = http.Response;
        response.StatusCode = status;
        response.Headers[RevisionHeader] = revision.ToString(CultureInfo.InvariantCulture);
        if (modRevision is { } mod)
        {
            response.Headers.ETag = RequestHeaders.TagOf(mod);
        }

        if (status == StatusCodes.Status201Created)
        {
            response.ContentLength = 0;
        }
    }

    private static async Task<CommandResult> ProposeAsync(HttpContext http, Command command)
    {
        var result = await ClientRequest.Of(http).ProposeAsync(command).ConfigureAwait(false);
        ProblemWriter.Check(result.Status, result.Revision);
        return result;
    }

    /// <summary>
    /// Runs one operation if the caller's condition holds. The check and the operation are one atomic transaction.
    /// </summary>
    /// <returns>The operation's result.</returns>
    private static async Task<CommandResult> ProposeIfAsync(
        HttpContext http, Compare condition, TxnOperation operation, SessionStamp? session)
    {
        var current = new TxnOperation { Range = new RangeQuery(condition.Key, default) { KeysOnly = true } };
        var txn = new Txn([condition], [operation], [current]) { Session = session };
        var result = await ProposeAsync(http, txn).ConfigureAwait(false);
        if (result.Detail is not TxnResult { Results: [var only] } done)
        {
            throw new InvalidOperationException("A single-operation transaction returned an unexpected result.");
        }

        if (done.Succeeded)
        {
            return only is CommandResult applied ? applied with { Revision = result.Revision } : result;
        }

        var rows = ((RangeResult)only).Rows;
        var revision = rows.Count > 0 ? rows[0].ModRevision : 0;
        throw new ProblemException(
            Problem.PreconditionFailed,
            Expected(condition, revision))
        { CurrentRevision = revision };
    }

    private static string Expected(Compare condition, long revision)
    {
        var expected = (condition.Target, condition.Operator) switch
        {
            (CompareTarget.Version, CompareOperator.Equal) => "a key that does not exist",
            (CompareTarget.Version, _) => "a key that exists",
            (_, CompareOperator.Equal) => $"revision {condition.Number}",
            _ => $"a revision other than {condition.Number}",
        };
        return revision == 0
            ? $"Key: expected {expected}, found none."
            : $"Key: expected {expected}, found revision {revision}.";
    }
}
