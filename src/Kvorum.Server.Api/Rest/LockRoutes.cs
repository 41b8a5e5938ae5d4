using System.Buffers.Text;
using Kvorum.Node;
using Kvorum.Server.Auth;
using Kvorum.Server.Documents;
using Kvorum.Server.Http;
using Kvorum.Server.Requests;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Api.Rest;

/// <summary>Lists locks with their holders and waiters, and queues: <c>/v1/locks</c> and <c>/v1/queues</c>.</summary>
internal sealed class LockRoutes(Func<LogMarks> currentMarks, TimeProvider time)
{
    public RestRoute[] Routes() =>
    [
        new(Verbs.Read, "/v1/locks", Access.User, GetLocksAsync),
        new(Verbs.Read, "/v1/queues", Access.User, GetQueuesAsync),
    ];

    private static (byte[] Prefix, byte[] From, int Limit) Parse(RequestTarget target)
    {
        var options = QueryOptions.Parse(target.Query, QueryFields.Prefix | QueryFields.Limit | QueryFields.Cursor);
        return (options.Prefix, TenantJson.PositionOf(options.Cursor), options.Limit);
    }

    private async Task GetLocksAsync(HttpContext http, RequestTarget target)
    {
        var request = ClientRequest.Of(http);
        var (prefix, from, limit) = Parse(target);
        var listing = await RunAsync(request, () => new LockScan(prefix, from, limit, currentMarks(), time))
            .ConfigureAwait(false);
        Contender[] contenders = [.. listing.Items.SelectMany(one => one.Contenders)];
        var owners = await request.LeaseOwnersAsync([.. contenders.Select(one => Convert.ToInt64(one.Lease, 16))])
            .ConfigureAwait(false);
        var visibility = new TenantVisibility(request.Caller);
        foreach (var (contender, owner) in contenders.Zip(owners))
        {
            contender.User = owner is [_, ..] && visibility.HasUser(owner) ? owner : null;
        }

        await JsonResponse.SendAsync(http, listing).ConfigureAwait(false);
    }

    private async Task GetQueuesAsync(HttpContext http, RequestTarget target)
    {
        var request = ClientRequest.Of(http);
        var (prefix, from, limit) = Parse(target);
        var listing = await RunAsync(request, () => new QueueScan(prefix, from, limit, currentMarks(), time))
            .ConfigureAwait(false);
        await JsonResponse.SendAsync(http, listing).ConfigureAwait(false);
    }

    private async Task<Listing<T>> RunAsync<T>(ClientRequest request, Func<NameScan<T>> create)
    {
        await request.CatchUpAsync().ConfigureAwait(false);
        await request.ReserveResultAsync(4L * NameScan<T>.BytesMax).ConfigureAwait(false);
        var scan = create();
        do
        {
            // Yield to the thread pool before each part of the scan. This keeps the scan off the thread that completed
            // CatchUpAsync, and lets other requests run in between.
            await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            request.Cancel.ThrowIfCancellationRequested();
            using var view = request.OpenView();

            // Check permissions after opening the read view, so that the permissions are at least as recent as the data
            // in the view.
            await request.Caller.RecheckRuleAsync().ConfigureAwait(false);
            scan.Step(view, new TenantVisibility(request.Caller), NameScan<T>.StepRowsMax);
        }
        while (!scan.IsOver);
        return new(time.GetUtcNow(), scan.Items, scan.Next is { } next ? Base64Url.EncodeToString(next) : null);
    }
}
