using System.Diagnostics;
using Kvorum.SystemTests.BadMembers;
using Kvorum.SystemTests.Procedures;

namespace Kvorum.SystemTests.Comparison;

/// <summary>
/// Takes a healthy cluster through a scene's fault once, while crowds use it. After the recovery comes a second fault:
/// the bad member dies silently under the watches, which must then deliver a write.
/// </summary>
internal sealed class CrowdRound(
    Scene scene, Trio trio, IReadOnlyList<(Crowd Crowd, ClientProgram By)> crowds, ControlCalls controls) : IDisposable
{
    private const int SeriesDeadlineMs = 5000;

    /// <summary>A watch leaves a dead member in about 6 s, or in 11 s if its balancer tries that one again.</summary>
    private static readonly TimeSpan MoveTime = TimeSpan.FromSeconds(15);

    private readonly List<FrozenLink> _balancers = [];

    /// <returns>The share of each crowd.</returns>
    public async Task<Share[]> RunAsync()
    {
        var shared = new SharedData("", Lease: 0, await trio.Healthy.PutAsync(Trio.HistoryKey, Trio.History));
        Client[][] clients = [.. crowds.Select(one => NewClients(one.Crowd, one.By, shared))];
        Client[] watching = [.. clients.SelectMany(crowd => crowd).Where(one => one.Order.Action is Order.Watch)];
        await scene.State.Make(trio);
        await controls.AccompanyAsync(scene.RunningMemberOf(trio), Task.WhenAll(
            clients.SelectMany(crowd => crowd).Select(StartAsync).Append(Task.Delay(scene.FaultTime))));

        // Only the calls that have ended in the fault count.
        Share[] series = [.. clients.Select(crowd => Share.Sum(crowd.Select(SeriesOf)))];
        if (scene.State.End is { } end)
        {
            await controls.AccompanyAsync(scene.RunningMemberOf(trio), RecoverAsync(end, watching, shared));
            await KillSilentlyAsync(watching, shared);
        }

        Assert.All(crowds, one => one.By.AssertRunning());
        return [.. crowds.Select((one, index) => one.Crowd.Activity is Activity.Series
            ? series[index]
            : new(clients[index].Count(client => !client.HasSeen(Report.SecondWrite)), one.Crowd.Clients))];
    }

    public void Dispose() => _balancers.ForEach(balancer => balancer.Dispose());

    private static async Task StartAsync(Client client)
    {
        await Task.Delay(client.StartsAfter);
        client.By.Send(client.Order);
    }

    private static Share SeriesOf(Client client)
    {
        var ended = Enumerable.Range(0, int.MaxValue).Select(number => client.ClassOf($"{Report.Call} {number}"))
            .TakeWhile(found => found is not null).ToList();
        return new(ended.Count(found => found is not OutcomeClass.Right), ended.Count);
    }

    /// <summary>Writes the watched key, and waits until all clients have seen that, or for the given time.</summary>
    private async Task DeliverAsync(Client[] watching, SharedData shared, string value, TimeSpan limit)
    {
        await Deployment.RetryAsync($"the {value}", () => trio.Healthy.PutAsync(shared.IdleKey, value));
        var clock = Stopwatch.StartNew();
        await Wait.UntilAsync(
            $"the {value}", limit + Wait.Usual,
            () => clock.Elapsed >= limit || watching.All(client => client.HasSeen(value)));
    }

    private async Task RecoverAsync(Func<Trio, Task> end, Client[] watching, SharedData shared)
    {
        await end(trio);
        await DeliverAsync(watching, shared, Report.FirstWrite, Round.RecoveryTime);
    }

    /// <summary>A stopped process keeps its connections open and sends nothing, to clients and peers alike.</summary>
    private async Task KillSilentlyAsync(Client[] watching, SharedData shared)
    {
        trio.Bad.Process.Signal(KvorumProcess.SigStop);
        await controls.AccompanyAsync(trio.All[1], DeliverAsync(watching, shared, Report.SecondWrite, MoveTime));
        trio.Bad.Process.Signal(KvorumProcess.SigCont);
    }

    /// <summary>A series starts once the state has settled. Watches start throughout the time before, too.</summary>
    private Client[] NewClients(Crowd crowd, ClientProgram program, SharedData shared)
    {
        var isSeries = crowd.Activity is Activity.Series;
        var first = isSeries ? scene.SettledAfter : TimeSpan.Zero;
        var spread = scene.SettledAfter + scene.Spread - first;
        return [.. Enumerable.Range(0, crowd.Clients).Select(number => new Client(
            program, first + (spread * number / crowd.Clients), new Order(isSeries ? Order.Series : Order.Watch)
            {
                Id = Order.NextId(),
                Endpoints = EndpointsOf(crowd.Route),
                User = scene.HasUsers ? Credentials.Root : null,
                Password = trio.Deployment.Credentials.PasswordOf(Credentials.Root),
                Attempts = 2,
                DeadlineMs = SeriesDeadlineMs,
                Key = "trial/series",
                Value = new(Trio.HistoryKey, Trio.History.Length),
                Shared = shared,
            }))];
    }

    private string[] EndpointsOf(Route route)
    {
        string[] urls = [.. trio.All.Select(member => member.ClientUrl)];
        if (route is not Route.Balancer)
        {
            return urls;
        }

        _balancers.Add(new FrozenLink(urls));
        return [_balancers[^1].Url.OriginalString];
    }

    private sealed record Client(ClientProgram By, TimeSpan StartsAfter, Order Order)
    {
        public OutcomeClass? ClassOf(string part) =>
            By.Reports.TryGetValue((Order.Id, part), out var found) ? found.Report.Class : null;

        public bool HasSeen(string write) => ClassOf(write) is OutcomeClass.Right;
    }
}
