using System.Text.RegularExpressions;
using Kvorum.SystemTests.BadMembers;
using Kvorum.SystemTests.Mistakes;
using Kvorum.SystemTests.Procedures;

namespace Kvorum.SystemTests.Comparison;

/// <summary>A scene's cluster on one version of the server. Some scenes use it for several rounds.</summary>
internal sealed class Stage(Scene scene, Build server) : IAsyncDisposable
{
    private Trio? _trio;

    /// <summary>Runs the trials at once, and returns the outcome of each part of each.</summary>
    public Task<Dictionary<string, Outcome>[]> RunAsync(
        IReadOnlyList<(Trial Trial, ClientProgram By)> trials, ControlCalls controls) => UseAsync(async trio =>
        {
            using var round = new Round(scene, trio, trials, controls);
            return await round.RunAsync();
        });

    /// <summary>Runs the crowds at once, and returns the share of each.</summary>
    public Task<Share[]> RunAsync(IReadOnlyList<(Crowd Crowd, ClientProgram By)> crowds, ControlCalls controls) =>
        UseAsync(async trio =>
        {
            using var round = new CrowdRound(scene, trio, crowds, controls);
            return await round.RunAsync();
        });

    /// <summary>The names of the gRPC methods that the server counts, which are all that it has.</summary>
    public async Task<IEnumerable<string>> MethodsAsync() => Regex
        .Matches(await (await HealthyTrioAsync()).MetricsAsync(), "\ngrpc_server_started_total.*grpc_method=\"(\\w+)\"")
        .Select(match => match.Groups[1].Value);

    public ValueTask DisposeAsync() => _trio?.DisposeAsync() ?? default;

    private async Task<T> UseAsync<T>(Func<Trio, Task<T>> use)
    {
        try
        {
            return await use(await HealthyTrioAsync());
        }
        catch (Exception e) when (e is not Xunit.Sdk.SkipException)
        {
            throw new ClusterStoryException(e, $"{scene}, on {server.Name}\n{_trio?.Deployment.Logs(lines: 15)}");
        }
    }

    private async Task<Trio> HealthyTrioAsync()
    {
        // In an outage, a call may enter the log of only one side. A refused AuthEnable there would make every later
        // cold start of that side wait for a leader before it authorizes anything.
        if (_trio is not null && scene is { State.End: not null, IsOutage: false })
        {
            await _trio.SettleAsync();
            return _trio;
        }

        await DisposeAsync();
        _trio = new Trio(scene.State, scene.HasUsers ? Mistake.Usual : Mistake.Open, isIdle: true);
        Array.ForEach(_trio.All, Configure);
        await scene.State.Form(_trio);
        await _trio.BeginAsync();
        var account = new Order(Order.Close).Shared.Account;
        await _trio.Healthy.Auth.AddUserAsync(account, password: null);
        await _trio.Healthy.Auth.AddRoleAsync(account);
        return _trio;
    }

    private void Configure(Member member)
    {
        member.Release = (server.Name, server.Program);
        member.Etcd = scene.IsEtcd ? Tool.OfEtcd35("etcd") : null;
        member.Environment[Build.Optimizer] = Build.Variables[Build.Optimizer];
    }
}
