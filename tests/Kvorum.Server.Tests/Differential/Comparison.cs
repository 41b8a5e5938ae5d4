using System.Text;
using Google.Protobuf;
using Kvorum.Protocol.Etcd;
using Kvorum.Protocol.Grpc;

namespace Kvorum.Server.Tests.Differential;

/// <summary>Plays one sequence of requests to all servers; the first of them is right.</summary>
internal sealed class Comparison(IReadOnlyList<ComparedServer> servers)
{
    /// <summary>Revisions that were compacted.</summary>
    private readonly HashSet<long> _compacted = [];

    /// <summary>Requests whose answers were compared.</summary>
    public int Requests { get; private set; }

    /// <summary>Plays a sequence from an empty key space.</summary>
    /// <returns>The first difference that is not on the list, in words; null when there is none.</returns>
    public async Task<string?> PlayAsync(IReadOnlyList<IMessage> sequence)
    {
        var origin = 2 + (await Task.WhenAll(servers.Select(server => server.ClearAsync()))).Max();
        await Task.WhenAll(servers.Select(server => server.AdvanceAsync(origin)));
        _compacted.Clear();
        _compacted.Add(origin);
        foreach (var planned in sequence)
        {
            var request = MessageTree.Resolve(planned, origin);
            var difference = NeedsQuiet(request) ? await SettleAsync() : null;
            difference ??= await AskAsync(request);
            if (difference is not null)
            {
                return $"{difference}\n(origin is revision {origin})";
            }
        }

        return await SettleAsync();
    }

    /// <summary>Its answer, or what watchers hear, depends on whether the events before it have been sent.</summary>
    private static bool NeedsQuiet(IMessage request) => request is CompactionRequest
        or WatchRequest { RequestUnionCase: not WatchRequest.RequestUnionOneofCase.CreateRequest };

    private async Task<string?> AskAsync(IMessage request)
    {
        Requests++;
        Answer[] answers;
        try
        {
            answers = await Task.WhenAll(servers.Select(server => server.AskAsync(request)));
        }
        catch (HttpRequestException failure)
        {
            throw new InvalidOperationException($"A server ended its connection: {MessageTree.Text(request)}", failure);
        }

        for (var i = 1; i < answers.Length; i++)
        {
            if (answers[0] != answers[i])
            {
                return Text(MessageTree.Text(request), i, answers[0].ToString(), answers[i].ToString());
            }
        }

        if (request is CompactionRequest compaction && answers[0].Code is GrpcStatusCode.Ok)
        {
            _compacted.Add(compaction.Revision);
        }

        return null;
    }

    /// <summary>Makes each watcher hear of a last change, waits for it, and compares all that was told.</summary>
    private async Task<string?> SettleAsync()
    {
        var live = servers.SelectMany(server => server.Watches?.Live ?? []).Select(watcher => watcher.Key).Distinct();
        var keys = live.OrderBy(key => key.ToBase64(), StringComparer.Ordinal).ToArray();
        if (keys.Length == 0)
        {
            return null;
        }

        var put = new TxnRequest();
        put.Success.Add(keys.Select(key => new RequestOp { RequestPut = new PutRequest { Key = key } }));
        var delete = new TxnRequest();
        delete.Success.Add(
            keys.Select(key => new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = key } }));
        if ((await AskAsync(put) ?? await AskAsync(delete)) is { } difference)
        {
            return difference;
        }

        var revision = await servers[0].RevisionAsync();
        var isTold = await Task.WhenAll(servers.Select(server => IsToldAsync(server, revision)));
        for (var i = 1; i < servers.Count; i++)
        {
            if (CompareWatchers(i) is { } told)
            {
                return told;
            }
        }

        return isTold.All(told => told) ? null : "No server told a watcher of the last changes.";
    }

    private static async Task<bool> IsToldAsync(ComparedServer server, long revision)
    {
        try
        {
            await (server.Watches?.CatchUpAsync(revision) ?? Task.CompletedTask);
            return true;
        }
        catch (TimeoutException)
        {
            return false;
        }
    }

    private string? CompareWatchers(int server)
    {
        var (expected, found) = (servers[0].Watches!, servers[server].Watches!); // Both were asked to watch.
        foreach (var id in expected.Ids.Union(found.Ids))
        {
            var (right, told) = (Promised(expected.ToldTo(id)), Promised(found.ToldTo(id)));
            if (!right.SequenceEqual(told))
            {
                return Text($"Watcher {id}", server, Text(right), Text(told));
            }
        }

        return null;
    }

    /// <summary>Without deletes at a compacted revision: etcd 3.4 forgets them, Kvorum and etcd 3.5 do not.</summary>
    private IMessage[] Promised(IReadOnlyList<IMessage> told) =>
        [.. told.Where(message => message is not Event happened || !IsForgotten(happened))];

    private bool IsForgotten(Event happened) =>
        happened.Type is Event.Types.EventType.Delete && _compacted.Contains(happened.Kv.ModRevision);

    private static string Text(IReadOnlyList<IMessage> told)
    {
        var text = new StringBuilder("was told");
        foreach (var message in told)
        {
            text.Append("\n    ").Append(MessageTree.Text(message));
        }

        return text.ToString();
    }

    private string Text(string what, int server, string expected, string found) =>
        $"{what}\n  {servers[0].Name}: {expected}\n  {servers[server].Name}: {found}";
}
