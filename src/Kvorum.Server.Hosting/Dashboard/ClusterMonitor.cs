using Kvorum.Server.Jobs;
using Kvorum.Server.Requests;

namespace Kvorum.Server.Hosting.Dashboard;

/// <summary>
/// Collects the events of all nodes, including this one, and forwards them to the open dashboard pages.
/// </summary>
internal sealed class ClusterMonitor : IAsyncDisposable
{
    private readonly ServerContext _context;
    private readonly OpenPages _pages;
    private readonly CancellationTokenSource _stop = new();
    private readonly Dictionary<ulong, NodeFeedReader> _followers = [];
    private Task _watching = Task.CompletedTask;

    private ClusterMonitor(ServerContext context, OpenPages pages)
    {
        _context = context;
        _pages = pages;
    }

    public static ClusterMonitor Start(ServerContext context, OpenPages pages, FindingsMonitor findings)
    {
        var watch = new ClusterMonitor(context, pages);
        watch._watching = Task.WhenAll(
            watch.RunAsync(Job.DashboardEvents, watch.FollowOwnAsync),
            watch.RunAsync(Job.DashboardMembers, watch.FollowMembersAsync),
            watch.RunAsync(Job.DashboardFindings, stop => watch.PublishFindingsAsync(findings, stop)));
        return watch;
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync().ConfigureAwait(false);
        await _watching.ConfigureAwait(false);
        foreach (var follower in _followers.Values)
        {
            await follower.DisposeAsync().ConfigureAwait(false);
        }

        _stop.Dispose();
    }

    private Task RunAsync(Job job, Func<CancellationToken, Task> run) =>
        Task.Run(() => _context.Jobs.RunAsync(job, run, _stop.Token));

    private async Task FollowOwnAsync(CancellationToken stop)
    {
        var recording = _context.Recording;
        var own = new OwnEvents(recording, recording.After(DashboardLimits.BeginSpan));
        using var timer = new PeriodicTimer(DashboardLimits.FlushInterval, _context.Time);
        do
        {
            if (own.Take() is { Length: > 0 } events)
            {
                _pages.Add(this, _context.Members.Self.Name, events);
            }
        }
        while (await timer.WaitForNextTickAsync(stop).ConfigureAwait(false));
    }

    private async Task PublishFindingsAsync(FindingsMonitor findings, CancellationToken stop)
    {
        using var timer = new PeriodicTimer(DashboardLimits.FindingsInterval, _context.Time);
        do
        {
            _pages.Replace(this, "findings", await findings.ProbeAsync(stop).ConfigureAwait(false));
        }
        while (await timer.WaitForNextTickAsync(stop).ConfigureAwait(false));
    }

    /// <summary>
    /// Runs one reader for the event feed of each other member. Starts and stops the readers as members are added, are
    /// removed or change their address.
    /// </summary>
    private async Task FollowMembersAsync(CancellationToken stop)
    {
        var directory = _context.Members;
        using var timer = new PeriodicTimer(DashboardLimits.MembersInterval, _context.Time);
        do
        {
            var others = directory.Status.Members
                .Where(member => member.Node != directory.Self.Node)
                .ToDictionary(
                    member => member.Node,
                    member => (Name: directory.NameOf(member.Node), Url: directory.MemberUrlOf(member.Node)));
            foreach (var (node, follower) in _followers.ToArray())
            {
                if (!others.TryGetValue(node, out var now) || now != (follower.Name, follower.Url))
                {
                    _followers.Remove(node);
                    await follower.DisposeAsync().ConfigureAwait(false);
                    follower.Forget();
                }
            }

            foreach (var (node, (name, url)) in others.Where(other => !_followers.ContainsKey(other.Key)))
            {
                _followers.Add(node, NodeFeedReader.Start(_context, _pages, this, node, name, url));
            }
        }
        while (await timer.WaitForNextTickAsync(stop).ConfigureAwait(false));
    }
}
