using System.Text.Json.Nodes;
using Kvorum.Client;

namespace Kvorum.SystemTests.Procedures;

/// <summary>Real processes in one <see cref="Procedures.Setup"/>, and what an operator does with them.</summary>
internal sealed class Deployment : IAsyncDisposable
{
    public const string Secret = "app/secret";

    private const int AddressCount = 6;

    /// <summary>Many conditions start a process or a TLS connection.</summary>
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    private readonly TemporaryDirectory _directory = new();
    private readonly int _firstPort = FreePorts.Block(2 * (AddressCount + 3));
    private readonly List<Member> _members = [];
    private int _addresses;
    private Workload? _workload;

    public Deployment(Setup setup)
    {
        ClusterLimitAttribute.Enter();
        Setup = setup;
        Credentials = new Credentials(setup);
        Quotas = new QuotaCheck(this);
        Probe = new AnonymousProbe(Credentials.AnonymousTls(), setup.HasUsers || setup.Tls == TlsKind.Mutual);
    }

    public Setup Setup { get; }

    public Credentials Credentials { get; }

    public AnonymousProbe Probe { get; }

    public QuotaCheck Quotas { get; }

    public bool EnablesAuthUnderLoad { get; set; }

    /// <summary>Whether it runs without the workload and the probe.</summary>
    public bool IsIdle { get; init; }

    public Workload Workload => _workload ?? throw new InvalidOperationException("No cluster was started.");

    public IReadOnlyList<Member> Running =>
        _members.FindAll(member => member is { IsRunning: true, IsOutsider: false });

    public string Endpoints => string.Join(',', Running.Select(member => member.ClientUrl));

    public string At(string name) => _directory.At(name);

    public string ClientUrlAt(int port) => $"{(Setup.Tls == TlsKind.None ? "http" : "https")}://127.0.0.1:{port}";

    /// <summary>A new port. The workload knows the first six, as clients know a service's possible addresses.</summary>
    public int NextPort() => _firstPort + (2 * _addresses++);

    /// <summary>A port that the workload does not know.</summary>
    public int HiddenPort(int index) => _firstPort + (2 * (AddressCount + index));

    public Member NewMember(int? port = null, bool isOutsider = false)
    {
        _members.Add(new Member(this, $"n{_members.Count + 1}", port ?? NextPort()) { IsOutsider = isOutsider });
        return _members[^1];
    }

    /// <summary>Gives the members one <c>--initial-cluster</c>.</summary>
    public static void Introduce(params Member[] members)
    {
        var flag = $"--initial-cluster={string.Join(',', members.Select(one => $"{one.Name}={one.PeerUrl}"))}";
        Array.ForEach(members, member => member.Flags = [flag, .. member.Flags]);
    }

    /// <summary>Bootstraps three nodes, enables authentication, and starts the workload and the probe.</summary>
    /// <remarks>The second of two procedures in a row gets the cluster that the first has left.</remarks>
    public async Task<Member[]> StartAsync(Action<Member>? configure = null)
    {
        if (_workload is not null && configure is null)
        {
            await SettledAsync();
            return [.. Running];
        }

        Member[] members = [NewMember(), NewMember(), NewMember()];
        Array.ForEach(members, configure ?? (_ => { }));
        Introduce(members);
        Array.ForEach(members, member => member.Start());
        await BeginAsync();
        return members;
    }

    /// <summary>The secret is written while the store is open, so a replay of the log passes that state.</summary>
    public async Task BeginAsync()
    {
        using var root = Credentials.Connect(Credentials.Root, Running.Select(member => member.ClientUrl));
        await RetryAsync("the first write", () => root.PutAsync(Secret, "classified"));
        await Quotas.SetIfPossibleAsync();
        if (EnablesAuthUnderLoad)
        {
            await StartWorkloadAsync();
        }

        if (Setup.HasUsers)
        {
            foreach (var user in (string[])[Credentials.Root, Credentials.Application])
            {
                await root.Auth.AddUserAsync(user, Credentials.PasswordOf(user));
                await root.Auth.AddRoleAsync(user);
                await root.Auth.GrantRoleAsync(user, user);
            }

            await root.Auth.GrantPermissionAsync(
                Credentials.Application, PermissionType.ReadWrite, KeyRange.Prefix("app/"));
            await root.Auth.EnableAsync();
        }

        await ServingAsync();
        Probe.Rules = ProbeRules.Strict;
        await (IsIdle ? Task.CompletedTask : EnablesAuthUnderLoad ? Workload.ProgressAsync() : StartWorkloadAsync());
    }

    /// <summary>Waits until each running node serves a linearizable read to the application.</summary>
    public Task ServingAsync() => Task.WhenAll(Running.Select(async member =>
    {
        using var client = Credentials.Connect(Credentials.Application, [member.ClientUrl]);
        await RetryAsync($"a read on {member.Name}", async () =>
        {
            Assert.True(member.IsRunning, $"{member.Name} has exited.");
            Assert.Equal("classified", (await client.GetAsync(Secret))?.Text);
        });
    }));

    /// <summary>Waits until exactly the running nodes are the members, and all vote at their present URLs.</summary>
    public async Task SettledAsync()
    {
        await ServingAsync();
        var expected = Running.Select(one => $"{one.Name} voter {one.PeerUrl} true").Order(StringComparer.Ordinal);
        var found = "";
        await EventuallyAsync(() => $"the members [{string.Join(", ", expected)}], found {found}", async () =>
        {
            var members = (await JsonAsync("member", "list"))["members"]!.AsArray()
                .Select(one => $"{one!["name"]} {one["kind"]} {one["peer_url"]} {one["may_vote"]}")
                .Order(StringComparer.Ordinal).ToList();
            found = string.Join(", ", members);
            return members.SequenceEqual(expected);
        });
        await Workload.ProgressAsync();
    }

    /// <summary>What must hold after every procedure, and after every mistake has been corrected.</summary>
    public async Task CheckAsync()
    {
        await SettledAsync();
        await Task.WhenAll(DoctorCheck.ExpectSilenceAsync(this), Workload.CheckAsync());
        await Quotas.CheckAsync();
        await KvorumAsync("check", "consistency");
        using var root = Credentials.Connect(Credentials.Root, Endpoints.Split(','));
        Assert.Null(await root.GetAsync(AnonymousProbe.Intruder));
        await Probe.CheckAsync(Running[0].ClientUrl);
        var (password, logs) = (Credentials.RootPassword, Logs(lines: int.MaxValue));
        Assert.DoesNotContain(password, logs);
        Assert.DoesNotContain(Login.BasicOf(Credentials.Root, password), logs);
        await ArchiveCheck.VerifyAsync(this);
    }

    public async Task<Member> LeaderAsync()
    {
        var name = $"{(await JsonAsync("leader", "show"))["leader"]}";
        return Running.Single(member => member.Name == name);
    }

    public async Task<Member> FollowerAsync()
    {
        var leader = await LeaderAsync();
        return Running.First(member => member != leader);
    }

    public async Task RestartAsync(Member member, Action<Member>? change = null)
    {
        await member.StopAsync();
        change?.Invoke(member);
        member.Start();
        await SettledAsync();
    }

    /// <returns>The exit codes.</returns>
    public Task<int[]> StopAllAsync() => Task.WhenAll(Running.Select(member => member.StopAsync()));

    /// <summary>Runs a command of <c>kvorum</c> as root against the running nodes; it must succeed.</summary>
    public Task<KvorumProcess> KvorumAsync(params string[] arguments) => KvorumAsync(exitCode: 0, arguments);

    public Task<KvorumProcess> KvorumAsync(int exitCode, params string[] arguments) =>
        RunAsync(KvorumProcess.Binary, AsRoot(arguments), exitCode);

    /// <summary>Adds the running nodes and root's credentials, unless the arguments name others.</summary>
    public string[] AsRoot(params string[] arguments) =>
        [.. arguments, .. Connection("--timeout=25s").ExceptBy(arguments.Select(NameOf), NameOf)];

    public Task<KvorumProcess> EtcdctlAsync(params string[] arguments) => RunAsync(
        Tool.OfEtcd35("etcdctl"), [.. arguments, .. Connection("--command-timeout=25s"), "--dial-timeout=25s"]);

    public async Task<JsonNode> JsonAsync(params string[] arguments) =>
        JsonNode.Parse((await KvorumAsync([.. arguments, "--output=json"])).Output)!;

    /// <summary>The member's id in hexadecimal, as etcdctl takes it.</summary>
    public async Task<string> IdOfAsync(Member member) => $"{(await JsonAsync("member", "list"))["members"]!.AsArray()
        .Single(one => $"{one!["name"]}" == member.Name)!["id"]}";

    public static async Task<KvorumProcess> RunAsync(string program, IEnumerable<string> arguments, int exitCode = 0)
    {
        var process = KvorumProcess.Start(program, arguments, new Dictionary<string, string>());
        using (process)
        {
            var exit = await process.WaitForExitAsync(2 * Wait.Usual);
            Assert.True(
                exit == exitCode,
                $"{Path.GetFileName(program)} {string.Join(' ', arguments.Take(3))}: exit code {exit}\n"
                + $"{process.Output}\n{process.Errors}");
            return process; // Its output stays readable.
        }
    }

    /// <summary>Repeats a call while the cluster is unavailable.</summary>
    public static async Task RetryAsync(string what, Func<Task> call)
    {
        var last = "";
        await EventuallyAsync(() => $"{what} ({last})", async () =>
        {
            try
            {
                await call();
                return true;
            }
            catch (Exception e) when (e is KvorumUnavailableException or KvorumOutcomeUnknownException)
            {
                last = e.Message;
                return false;
            }
        });
    }

    /// <summary>Like <see cref="Wait"/>, with a description of the last state.</summary>
    public static async Task EventuallyAsync(Func<string> what, Func<Task<bool>> holds)
    {
        try
        {
            await Wait.UntilAsync("", 2 * Wait.Usual, holds, PollInterval);
        }
        catch (TimeoutException e)
        {
            throw new TimeoutException($"Waited in vain for {what()}.", e);
        }
    }

    public string Logs(int lines) => string.Join('\n', _members.Select(member =>
        $"--- {member.Name} ({(member.IsRunning ? "running" : "stopped")})\n"
        + string.Join('\n', member.Log.Split('\n').TakeLast(lines))));

    public async ValueTask DisposeAsync()
    {
        await Probe.DisposeAsync();
        _members.ForEach(member => member.Dispose());
        await (_workload?.DisposeAsync() ?? default);
        Credentials.Dispose();
        _directory.Dispose();
    }

    private static string NameOf(string flag) => flag.Split('=')[0];

    private Task StartWorkloadAsync()
    {
        var urls = Enumerable.Range(0, AddressCount).Select(i => ClientUrlAt(_firstPort + (2 * i)));
        _workload = new Workload(Credentials.Connect(Credentials.Application, urls), Setup.ValueBytesMax);
        return _workload.StartAsync();
    }

    private IEnumerable<string> Connection(string timeout) =>
        [$"--endpoints={Endpoints}", timeout, .. Credentials.CommandFlags()];
}
