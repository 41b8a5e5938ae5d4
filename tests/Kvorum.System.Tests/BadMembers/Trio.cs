using System.Globalization;
using System.Security.Cryptography;
using System.Text.RegularExpressions;
using Kvorum.Client;
using Kvorum.SystemTests.Mistakes;
using Kvorum.SystemTests.Procedures;

namespace Kvorum.SystemTests.BadMembers;

/// <summary>Three members. Only the clients under test know the bad one, so its counters show their calls.</summary>
internal sealed class Trio : IAsyncDisposable
{
    /// <summary>A key that has the value <see cref="History"/> only in the healthy members' history.</summary>
    public const string HistoryKey = "app/history";

    public const string History = "present";

    private readonly HttpClient _http = new() { Timeout = Wait.Usual };

    /// <summary>Counts the connections to a member that is down, and so cannot count calls.</summary>
    private readonly FrozenLink? _link;

    public Trio(BadMember row, Setup setup)
    {
        Deployment = new Deployment(setup);
        Bad = Deployment.NewMember(Deployment.HiddenPort(0), isOutsider: true);
        All = [Bad, Deployment.NewMember(), Deployment.NewMember()];
        Array.ForEach(All, member => member.Set(row.Flags));
        _link = row.IsDown ? new FrozenLink(Bad.ClientUrl) : null;
        Urls = [_link?.Url.OriginalString ?? Bad.ClientUrl, All[1].ClientUrl, All[2].ClientUrl];
        Healthy = Connect(Urls[1..]);
        _http.DefaultRequestHeaders.Add(
            "Authorization", Login.BasicOf(Credentials.Root, Deployment.Credentials.RootPassword));
    }

    public Deployment Deployment { get; }

    public Member Bad { get; }

    public Member[] All { get; }

    /// <summary>The client URLs, with the bad member's first.</summary>
    public string[] Urls { get; }

    /// <summary>A client of the healthy members.</summary>
    public KvorumClient Healthy { get; }

    public KvorumClient Connect(params string[] urls) => Deployment.Credentials.Connect(Credentials.Root, urls);

    public Task FormAsync()
    {
        Deployment.Introduce(All);
        All.Start();
        return HasVotersAsync(All.Length);
    }

    public Task HasVotersAsync(int count) => Deployment.EventuallyAsync(() => $"{count} voters", async () =>
    {
        var list = await Deployment.JsonAsync("member", "list", $"--endpoints={Bad.ClientUrl}");
        return list["members"]!.AsArray().Count(one => $"{one!["kind"]} {one["may_vote"]}" is "voter true") == count;
    });

    /// <summary>Enables authentication if the setup has it, and lets a healthy member lead.</summary>
    public async Task BeginAsync()
    {
        await Deployment.BeginAsync();
        await Deployment.KvorumAsync("leader", "move", All[1].Name);
        await Healthy.PutAsync(HistoryKey, History);
        using var direct = Connect(Bad.ClientUrl);
        Assert.Equal(History, (await direct.GetAsync(HistoryKey))?.Text);
    }

    public Task StartAndReportAsync(string finding)
    {
        Bad.Start();
        return Wait.UntilAsync(finding, 2 * Wait.Usual, () => Bad.Log.Contains($"Problem {finding}"));
    }

    /// <summary>Writes until the stopped bad member can catch up only from a snapshot of about 20 MB.</summary>
    /// <remarks>No fixed amount is enough: a leader keeps a silent member's entries for an election timeout.</remarks>
    public async Task OutrunAsync()
    {
        await WriteAsync(values: 40);
        var end = (await StatesAsync()).Max(state => state.LastLogIndex);
        await Deployment.EventuallyAsync(() => $"logs that begin after {end}", async () =>
        {
            await WriteAsync(values: 5);
            return (await StatesAsync()).All(state => state.LogStartIndex > end);
        });

        Task<NodeState[]> StatesAsync() =>
            Task.WhenAll(Urls[1..].Select(async url => NodeState.Parse(await _http.GetStringAsync(new Uri(url)))));

        async Task WriteAsync(int values)
        {
            for (var i = 0; i < values; i++)
            {
                await Healthy.PutAsync($"app/large/{i}", RandomNumberGenerator.GetBytes(500_000));
            }
        }
    }

    /// <summary>Waits until the bad member gives this reason for serving no linearizable read.</summary>
    public async Task RefusesAsync(string reason)
    {
        using var direct = Connect(Bad.ClientUrl);
        Exception? last = null;
        await Deployment.EventuallyAsync(() => $"'{reason}', found {last?.Message}", async () =>
        {
            var options = new ReadOptions { Timeout = TimeSpan.FromSeconds(8) };
            last = await Record.ExceptionAsync(() => direct.GetAsync(HistoryKey, options));
            return last?.Message.Contains(reason) is true;
        });
    }

    public Task<string> MetricsAsync() => _http.GetStringAsync(new Uri($"{Bad.ClientUrl}/metrics"));

    /// <summary>How often the bad member was asked for a method that matches the pattern.</summary>
    public async Task<long> TimesAskedAsync(string methods) => _link?.Accepted ?? Regex
        .Matches(
            await MetricsAsync(),
            $"\ngrpc_server_started_total.*grpc_method=\"(?:{methods})\".* (\\d+)")
        .Sum(match => long.Parse(match.Groups[1].Value, CultureInfo.InvariantCulture));

    public async ValueTask DisposeAsync()
    {
        Healthy.Dispose();
        _http.Dispose();
        _link?.Dispose();
        await Deployment.DisposeAsync();
    }
}
