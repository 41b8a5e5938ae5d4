using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text.Json.Nodes;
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

    /// <summary>A start has one thread, which hundreds of retrying clients can leave little time.</summary>
    private static readonly TimeSpan StartTimeMax = 10 * Wait.Usual;

    private readonly HttpClient _http = new() { Timeout = Wait.Usual };

    /// <summary>Counts the connections to a member that is down, and so cannot count calls.</summary>
    private readonly FrozenLink? _link;

    private readonly List<IDisposable> _kept = [];
    private readonly Random _random = new(ProcedureTests.Seed);

    /// <param name="isIdle">See <see cref="Deployment.IsIdle"/>.</param>
    public Trio(BadMember row, Setup setup, bool isIdle = false)
    {
        Deployment = new Deployment(setup) { IsIdle = isIdle };
        Bad = Deployment.NewMember(Deployment.HiddenPort(0), isOutsider: true);
        All = [Bad, Deployment.NewMember(), Deployment.NewMember()];
        Array.ForEach(All, member => member.Set(row.Flags));
        _link = row.IsDown ? Keep(new FrozenLink(Bad.ClientUrl)) : null;
        Urls = row.IsBehindBalancer ? [StartGateway()] : [_link?.Url.OriginalString ?? Bad.ClientUrl, .. HealthyUrls];
        Healthy = Keep(Connect(HealthyUrls));
        _http.DefaultRequestHeaders.Add(
            "Authorization", Login.BasicOf(Credentials.Root, Deployment.Credentials.RootPassword));
    }

    public Deployment Deployment { get; }

    public Member Bad { get; }

    public Member[] All { get; }

    /// <summary>The client URLs, with the bad member's first; or a balancer's.</summary>
    public string[] Urls { get; }

    /// <summary>A client of the healthy members.</summary>
    public KvorumClient Healthy { get; }

    /// <summary>What the bad member's peers reach it through, if its row has such a link.</summary>
    public FrozenLink? PeerLink { get; private set; }

    private string[] HealthyUrls => [All[1].ClientUrl, All[2].ClientUrl];

    public KvorumClient Connect(params string[] urls) => Deployment.Credentials.Connect(Credentials.Root, urls);

    public async Task FormAsync()
    {
        Deployment.Introduce(All);
        await StartAllAsync();
        await (Bad.Etcd is null ? HasVotersAsync(All.Length) : Task.CompletedTask);
    }

    public Task FormWithPeerLinkAsync()
    {
        var hidden = $"http://127.0.0.1:{Deployment.HiddenPort(1)}";
        Bad.Set($"--listen-peer-urls={hidden}");
        PeerLink = Keep(new FrozenLink([hidden], new Uri(Bad.PeerUrl).Port));
        return FormAsync();
    }

    public async Task HasVotersAsync(int count)
    {
        await Task.WhenAll(All[..count].Select(ListensAsync));
        await Deployment.EventuallyAsync(() => $"{count} voters", async () =>
        {
            using var response = await _http.GetAsync(new Uri($"{Bad.ClientUrl}/v1/members"));
            var members = JsonNode.Parse(await response.Content.ReadAsStringAsync())?["members"]?.AsArray() ?? [];
            return members.Count(one => $"{one!["kind"]} {one["mayVote"]}" is "voter true") == count;
        });
    }

    /// <summary>Enables authentication if the setup has it, and lets a healthy member lead.</summary>
    public async Task BeginAsync()
    {
        await Deployment.BeginAsync();
        await Healthy.PutAsync(HistoryKey, History);
        await SettleAsync();
    }

    /// <summary>Waits until every member serves reads, and lets a healthy member lead.</summary>
    public async Task SettleAsync()
    {
        foreach (var member in All)
        {
            using var direct = Connect(member.ClientUrl);
            await Deployment.RetryAsync(
                $"a read on {member.Name}",
                async () => Assert.Equal(History, (await direct.GetAsync(HistoryKey))?.Text));
        }

        await Deployment.EventuallyAsync(() => "a healthy leader", async () =>
        {
            var own = await PostAsync(Bad, "maintenance/status", new { });
            var isLeading = $"{own?["leader"]}" == $"{own?["header"]?["member_id"]}";
            if (isLeading && await PostAsync(All[1], "maintenance/status", new { }) is { } other)
            {
                var targetID = other["header"]?["member_id"];
                await PostAsync(Bad, "maintenance/transfer-leadership", new { targetID });
            }

            return !isLeading;
        });
    }

    /// <summary>Returns as soon as the bad member accepts connections.</summary>
    public Task StartBadAsync() => StartAsync(Bad);

    /// <summary>Starts the members that are down.</summary>
    public Task StartAllAsync() => Task.WhenAll(All.Where(member => !member.IsRunning).Select(StartAsync));

    /// <summary>Ends the lab's faults.</summary>
    public Task HealAsync() => Deployment.KvorumAsync("lab", "heal");

    public Task ReportsAsync(string finding) =>
        Wait.UntilAsync(finding, 2 * Wait.Usual, () => Bad.Log.Contains($"Problem {finding}"));

    /// <summary>Writes values of 500 kB that do not compress.</summary>
    public async Task WriteLargeValuesAsync(int count)
    {
        for (var i = 0; i < count; i++)
        {
            await Healthy.PutAsync($"app/large/{i}", RandomNumberGenerator.GetBytes(500_000));
        }
    }

    /// <summary>Writes until the stopped bad member can catch up only from a snapshot of about 20 MB.</summary>
    /// <remarks>No fixed amount is enough: a leader keeps a silent member's entries for an election timeout.</remarks>
    public async Task OutrunAsync()
    {
        await WriteLargeValuesAsync(count: 40);
        var end = (await StatesAsync()).Max(state => state.LastLogIndex);
        await Deployment.EventuallyAsync(() => $"logs that begin after {end}", async () =>
        {
            await WriteLargeValuesAsync(count: 5);
            return (await StatesAsync()).All(state => state.LogStartIndex > end);
        });

        Task<NodeState[]> StatesAsync() =>
            Task.WhenAll(HealthyUrls.Select(async url => NodeState.Parse(await _http.GetStringAsync(new Uri(url)))));
    }

    /// <summary>Waits until the bad member serves no linearizable read, for a reason that matches.</summary>
    public async Task RefusesAsync(string reason)
    {
        using var direct = Connect(Bad.ClientUrl);
        Exception? last = null;
        await Deployment.EventuallyAsync(() => $"'{reason}', found {last?.Message}", async () =>
        {
            var options = new ReadOptions { Timeout = TimeSpan.FromSeconds(8) };
            last = await Record.ExceptionAsync(() => direct.GetAsync(HistoryKey, options));
            return Regex.IsMatch(last?.Message ?? "", reason);
        });
    }

    public Task<string> MetricsAsync() => _http.GetStringAsync(new Uri($"{Bad.ClientUrl}/metrics"));

    /// <summary>How often the bad member was asked for a method that matches the pattern.</summary>
    public async Task<long> TimesAskedAsync(string methods) => _link?.Accepted ?? Regex
        .Matches(
            await MetricsAsync(),
            $"\ngrpc_server_started_total.*grpc_method=\"(?:{methods})\".* (\\d+)")
        .Sum(match => long.Parse(match.Groups[1].Value, CultureInfo.InvariantCulture));

    /// <summary>Moves the balancer on to a random member.</summary>
    /// <remarks>
    /// The balancer takes the members in turn. A command that opens three connections, as <c>kvorum watch</c> does,
    /// would otherwise make its calls on the same member in every repetition.
    /// </remarks>
    public async Task ShiftBalancerAsync()
    {
        for (var left = _random.Next(All.Length); left > 0; left--)
        {
            using var socket = new TcpClient();
            await socket.ConnectAsync(IPAddress.Loopback, new Uri(Urls[0]).Port);
        }
    }

    public async ValueTask DisposeAsync()
    {
        _kept.ForEach(one => one.Dispose());
        _http.Dispose();
        await Deployment.DisposeAsync();
    }

    private static Task StartAsync(Member member)
    {
        member.Start();
        return ListensAsync(member);
    }

    /// <summary>It asks the port and not the log, which differs between versions.</summary>
    private static Task ListensAsync(Member member)
    {
        return Wait.UntilAsync($"{member.Name} to listen", StartTimeMax, AcceptsAsync, TimeSpan.FromMilliseconds(100));

        async Task<bool> AcceptsAsync()
        {
            Assert.True(member.IsRunning, $"{member.Name} has exited.");
            using var socket = new TcpClient();
            return await Record.ExceptionAsync(() => socket.ConnectAsync(IPAddress.Loopback, member.Port)) is null;
        }
    }

    private T Keep<T>(T open)
        where T : IDisposable
    {
        _kept.Add(open);
        return open;
    }

    /// <summary>Starts etcd's TCP balancer, and returns its URL.</summary>
    private string StartGateway()
    {
        var address = $"127.0.0.1:{Deployment.HiddenPort(2)}";
        var members = string.Join(',', All.Select(member => new Uri(member.ClientUrl).Authority));
        Keep(KvorumProcess.Start(
            Tool.OfEtcd35("etcd"),
            ["gateway", "start", $"--listen-addr={address}", $"--endpoints={members}", "--retry-delay=1s"],
            new Dictionary<string, string>()));
        return $"http://{address}";
    }

    /// <summary>Calls the JSON gateway, which etcd has too, as root.</summary>
    /// <returns>Null after an error.</returns>
    private async Task<JsonNode?> PostAsync(Member member, string call, object body)
    {
        const string LogIn = "auth/authenticate";
        var root = new { name = Credentials.Root, password = Deployment.Credentials.RootPassword };
        var login = Deployment.Setup.HasUsers && call != LogIn ? await PostAsync(member, LogIn, root) : null;
        using var request = new HttpRequestMessage(HttpMethod.Post, $"{member.ClientUrl}/v3/{call}");
        request.Content = JsonContent.Create(body);
        request.Headers.TryAddWithoutValidation("Authorization", $"{login?["token"]}");
        using var response = await _http.SendAsync(request);
        return response.IsSuccessStatusCode ? JsonNode.Parse(await response.Content.ReadAsStringAsync()) : null;
    }
}
