using System.Globalization;
using System.Text.Json;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Auth;
using Kvorum.Server.Http;
using Kvorum.Server.Load;
using Kvorum.Server.Requests;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Api.Rest;

/// <summary>Transactions and compaction: <c>POST /v1/txn</c>, <c>POST /v1/compact</c>.</summary>
internal static class TxnRoutes
{
    public static RestRoute[] Routes() =>
    [
        new(Verbs.Post, "/v1/txn", Access.User, PostTxnAsync),
        new(Verbs.Post, "/v1/compact", Access.Root, PostCompactAsync),
    ];

    private static async Task PostTxnAsync(HttpContext http, RequestTarget target)
    {
        QueryOptions.Parse(target.Query, QueryFields.None);
        var session = RequestHeaders.Session(http);
        using var document = await JsonInput.ReadAsync(http).ConfigureAwait(false);
        var operationsMax = ClientRequest.Of(http).Limits.TxnOperations;
        var txn = TxnJsonReader.ForRoute(operationsMax).Read(document.RootElement) with { Session = session };
        var result = await ProposeAsync(http, txn).ConfigureAwait(false);
        if (result.Detail is not TxnResult done)
        {
            throw new InvalidOperationException("A transaction returned an unexpected result.");
        }

        using var body = new ResponseBuffer(RequestMemory.Of(http));
        using (var json = body.OpenJson())
        {
            json.WriteStartObject();
            json.WriteNumber("revision"u8, result.Revision);
            json.WriteBoolean("succeeded"u8, done.Succeeded);
            json.WriteStartArray("results"u8);
            var branch = done.Succeeded ? txn.Then : txn.Else;
            for (var i = 0; i < branch.Count; i++)
            {
                WriteResult(json, branch[i], done.Results[i]);
            }

            json.WriteEndArray();
            json.WriteEndObject();
        }

        await SendAsync(http, body, result.Revision).ConfigureAwait(false);
    }

    private static async Task PostCompactAsync(HttpContext http, RequestTarget target)
    {
        QueryOptions.Parse(target.Query, QueryFields.None);
        var session = RequestHeaders.Session(http);
        using var document = await JsonInput.ReadAsync(http).ConfigureAwait(false);
        JsonInput.CheckObject(document.RootElement, "Body", "revision");
        var revision = JsonInput.NumberOf(
            JsonInput.Required(document.RootElement, "revision", "Body"), "revision", 1, long.MaxValue);
        var result = await ProposeAsync(http, new Compact(revision) { Session = session }).ConfigureAwait(false);

        using var body = new ResponseBuffer();
        using (var json = body.OpenJson())
        {
            json.WriteStartObject();
            json.WriteNumber("revision"u8, result.Revision);
            json.WriteNumber("compactedRevision"u8, revision);
            json.WriteEndObject();
        }

        await SendAsync(http, body, result.Revision).ConfigureAwait(false);
    }

    /// <summary>Writes the result of one operation of a transaction, under the operation's name.</summary>
    private static void WriteResult(Utf8JsonWriter json, TxnOperation operation, object result)
    {
        var name = operation switch
        {
            { Put: not null } => "put"u8,
            { Append: not null } => "append"u8,
            { DeleteRange: not null } => "delete"u8,
            _ => "get"u8,
        };
        json.WriteStartObject();
        json.WriteStartObject(name);
        if (result is RangeResult range)
        {
            json.WriteNumber("count"u8, range.Count);
            json.WriteBoolean("more"u8, range.HasMore);
            json.WriteStartArray("items"u8);
            foreach (var row in range.Rows)
            {
                ListRoute.WriteItem(json, row, operation.Range is { KeysOnly: true });
            }

            json.WriteEndArray();
        }
        else if (operation.Put is null)
        {
            json.WriteNumber("count"u8, ((CommandResult)result).Count);
        }

        json.WriteEndObject();
        json.WriteEndObject();
    }

    private static async Task SendAsync(HttpContext http, ResponseBuffer body, long revision)
    {
        http.Response.Headers[KeyRoutes.RevisionHeader] = revision.ToString(CultureInfo.InvariantCulture);
        await body.SendAsync(http, StatusCodes.Status200OK, "application/json").ConfigureAwait(false);
    }

    private static async Task<CommandResult> ProposeAsync(HttpContext http, Command command)
    {
        var request = ClientRequest.Of(http);
        if (CommandValidation.Check(command, request.Limits.Commands) is { } broken)
        {
            throw new ProblemException(Problem.BadBody, $"Body: {broken}.");
        }

        // Reserve memory for worst-case JSON escaping before a write, because its response cannot be rejected once the
        // write is applied.
        var isWrite = command is not Txn { IsReadOnly: true };
        var copies = isWrite ? MemoryCosts.EscapedCopies : 2;

        // A read-only transaction bypasses the log, unless a session must store its response for retries.
        var result = command is Txn { IsReadOnly: true, Session: null } txn
            ? await request.ReadAsync(txn, Consistency.Linearizable, copies).ConfigureAwait(false)
            : await request.ProposeAsync(command, copies).ConfigureAwait(false);
        request.Memory.MustRespond = isWrite;
        ProblemWriter.Check(result.Status, result.Revision);
        return result.IsDetailDropped
            ? throw new ProblemException(Problem.OutcomeUnknown, $"Transaction: {OversizedResponse.Applied(result)}.")
            : result;
    }
}
