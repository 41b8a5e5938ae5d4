using System.Buffers;
using System.Globalization;
using System.Text.Json;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Dashboard;

/// <summary>Recordings as one file (docs/formats.md): a header line, then events in the order of their times.</summary>
internal sealed class RecordingFile(ServerContext context)
{
    private const string ContentType = "application/x-ndjson";

    /// <param name="isOwnOnly">Of this node alone, else of every node that answers.</param>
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

        using var revocation = ClientRequest.Of(http).Caller.Revoked.Register(http.Abort);
        using var client = context.NewMemberClient();
        List<Source> sources = [new(context.Members.Self.Name, RecordedLines.OfAsync(context.Recording), null)];
        try
        {
            if (!isOwnOnly)
            {
                sources.AddRange((await Task.WhenAll(OthersOf(client, http.RequestAborted)).ConfigureAwait(false))
                    .OfType<Source>());
            }

            WriteHeader(response, sources.Select(source => source.Node));
            await MergeAsync(http, sources).ConfigureAwait(false);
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

    private async Task MergeAsync(HttpContext http, List<Source> sources)
    {
        var output = http.Response.BodyWriter;
        var caller = ClientRequest.Of(http).Caller;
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

            var unread = 0;
            while (open.MinBy(lines => lines.Time) is { } next)
            {
                output.Write(KeyRedaction.Apply(next.Line, caller, context).Span);
                unread += next.Line.Length;
                if (!await next.MoveNextAsync().ConfigureAwait(false))
                {
                    open.Remove(next);
                    await next.DisposeAsync().ConfigureAwait(false);
                }

                if (unread >= DashboardLimits.FlushBytes)
                {
                    await output.FlushAsync(http.RequestAborted).ConfigureAwait(false);
                    unread = 0;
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

    private IEnumerable<Task<Source?>> OthersOf(HttpClient client, CancellationToken cancel) =>
        from member in context.Status.Members
        where member.Node != context.Members.Self.Node
        select TryAskAsync(
            client, context.Members.NameOf(member.Node), context.Members.MemberUrlOf(member.Node), cancel);

    /// <returns>Null when it does not answer.</returns>
    private static async Task<Source?> TryAskAsync(HttpClient client, string name, string url, CancellationToken cancel)
    {
        using var patience = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        patience.CancelAfter(DashboardLimits.SilenceMax);
        HttpResponseMessage? response = null;
        try
        {
            response = await client.GetAsync(
                new Uri($"{url}/dashboard/recording?ownOnly=true"), HttpCompletionOption.ResponseHeadersRead,
                patience.Token).ConfigureAwait(false);
            response.EnsureSuccessStatusCode();
            var body = await response.Content.ReadAsStreamAsync(cancel).ConfigureAwait(false);
            await SkipHeaderAsync(body, patience.Token).ConfigureAwait(false);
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
