using System.Buffers;
using System.Globalization;
using System.Text.Json;
using Kvorum.Server.Requests;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Hosting.Dashboard;

/// <summary>
/// Merges the nodes' event recordings into one file (docs/layouts.md): a header line, then the events in time order.
/// </summary>
/// <param name="isHistory">
/// Selects only the events about elections, failures and membership, which are kept longer.
/// </param>
internal sealed class RecordingFile(ServerContext context, bool isHistory)
{
    private const string ContentType = "application/x-ndjson";

    /// <param name="isOwnOnly">
    /// True to send only this node's events; false to include those of every node that responds.
    /// </param>
    public async Task SendAsync(HttpContext http, bool isOwnOnly)
    {
        var response = http.Response;
        var now = context.Time.GetUtcNow().ToString("yyyyMMdd-HHmmss", CultureInfo.InvariantCulture);
        response.ContentType = ContentType;
        response.Headers.CacheControl = "no-store";
        response.Headers.ContentDisposition = $"attachment; filename=\"kvorum-{now}.jsonl\"";
        if (HttpMethods.IsHead(http.Request.Method))
        {
            return;
        }

        var caller = ClientRequest.Of(http).Caller;
        using var revocation = caller.Revoked.Register(http.Abort);
        var unread = 0;
        await ReadAsync(_ => !isOwnOnly, nodes => WriteHeader(response, nodes), WriteAsync, http.RequestAborted)
            .ConfigureAwait(false);

        async ValueTask WriteAsync(ReadOnlyMemory<byte> line)
        {
            response.BodyWriter.Write(KeyRedaction.Apply(line, caller, context).Span);
            unread += line.Length;
            if (unread >= DashboardLimits.FlushBytes)
            {
                await response.BodyWriter.FlushAsync(http.RequestAborted).ConfigureAwait(false);
                unread = 0;
            }
        }
    }

    /// <summary>
    /// Reads the events of this node and of other members, and passes them on line by line in time order.
    /// </summary>
    /// <param name="isAsked">Selects which other members to read from, by node id.</param>
    /// <param name="begin">Called before the first line, with the names of the nodes that responded.</param>
    public async Task ReadAsync(
        Func<ulong, bool> isAsked, Action<IEnumerable<string>> begin, Func<ReadOnlyMemory<byte>, ValueTask> take,
        CancellationToken cancel)
    {
        using var client = context.NewMemberClient();
        var own = isHistory
            ? new[] { context.Recording.ReadHistory() }.Where(lines => !lines.IsEmpty).ToAsyncEnumerable()
            : RecordedLines.OfAsync(context.Recording);
        List<Source> sources = [new(context.Members.Self.Name, own, null)];
        try
        {
            sources.AddRange(
                (await Task.WhenAll(OthersOf(client, isAsked, cancel)).ConfigureAwait(false)).OfType<Source>());
            begin(sources.Select(source => source.Node));
            await MergeAsync(sources, take).ConfigureAwait(false);
        }
        finally
        {
            foreach (var source in sources)
            {
                source.Response?.Dispose();
            }
        }
    }

    private static void WriteHeader(HttpResponse response, IEnumerable<string> nodes)
    {
        using (var json = new Utf8JsonWriter(response.BodyWriter))
        {
            json.WriteStartObject();
            json.WriteString("kvorum"u8, "recording"u8);
            json.WriteNumber("version"u8, 1);
            json.WriteString("source"u8, "cluster"u8);
            json.WriteString("title"u8, string.Join(", ", nodes));
            json.WriteEndObject();
        }

        response.BodyWriter.Write("\n"u8);
    }

    private static async Task MergeAsync(List<Source> sources, Func<ReadOnlyMemory<byte>, ValueTask> take)
    {
        var open = new List<RecordedLines>();
        try
        {
            foreach (var source in sources)
            {
                var lines = new RecordedLines(source.Blocks);
                open.Add(lines);
                if (!await lines.MoveNextAsync().ConfigureAwait(false))
                {
                    open.Remove(lines);
                    await lines.DisposeAsync().ConfigureAwait(false);
                }
            }

            while (open.MinBy(lines => lines.Time) is { } next)
            {
                await take(next.Line).ConfigureAwait(false);
                if (!await next.MoveNextAsync().ConfigureAwait(false))
                {
                    open.Remove(next);
                    await next.DisposeAsync().ConfigureAwait(false);
                }
            }
        }
        finally
        {
            foreach (var lines in open)
            {
                await lines.DisposeAsync().ConfigureAwait(false);
            }
        }
    }

    private IEnumerable<Task<Source?>> OthersOf(
        HttpClient client, Func<ulong, bool> isAsked, CancellationToken cancel) =>
        from member in context.Status.Members
        where member.Node != context.Members.Self.Node && isAsked(member.Node)
        select TryAskAsync(
            client, context.Members.NameOf(member.Node), MemberRoot.Of(context.Members, member.Node), cancel);

    /// <returns>Null if the node does not respond.</returns>
    private async Task<Source?> TryAskAsync(HttpClient client, string name, string url, CancellationToken cancel)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        timeout.CancelAfter(DashboardLimits.SilenceMax);
        HttpResponseMessage? response = null;
        try
        {
            response = await client.GetAsync(
                new Uri($"{url}/dashboard/{(isHistory ? "history" : "recording")}?ownOnly=true"),
                HttpCompletionOption.ResponseHeadersRead, timeout.Token).ConfigureAwait(false);
            response.EnsureSuccessStatusCode();
            var body = await response.Content.ReadAsStreamAsync(cancel).ConfigureAwait(false);
            await SkipHeaderAsync(body, timeout.Token).ConfigureAwait(false);
            return new Source(name, RecordedLines.OfAsync(body, cancel), response);
        }
        catch (Exception error) when (error is HttpRequestException or IOException or OperationCanceledException)
        {
            response?.Dispose();
            return null;
        }
    }

    private static async Task SkipHeaderAsync(Stream body, CancellationToken cancel)
    {
        var one = new byte[1];
        do
        {
            await body.ReadExactlyAsync(one, cancel).ConfigureAwait(false);
        }
        while (one[0] != '\n');
    }

    private sealed record Source(
        string Node, IAsyncEnumerable<ReadOnlyMemory<byte>> Blocks, HttpResponseMessage? Response);
}
