using Kvorum.Embedding.Tests.Running;
using Kvorum.Server;
using Kvorum.Server.Hosting.Embedding;
using Kvorum.Server.Requests;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Kvorum.Embedding.Tests;

/// <summary>A wrong option ends the start of the program, by the name its owner knows.</summary>
public sealed class OptionTests
{
    private static readonly Uri Url = new("http://127.0.0.1:2380");

    [Fact]
    public async Task A_node_with_others_needs_a_name() => await RefusedAsync(
        options => options.Members["other"] = Url,
        "KvorumOptions.Name: expected this node's name in KvorumOptions.Members, found nothing.");

    [Fact]
    public async Task A_single_member_with_the_default_name_needs_no_name()
    {
        await using var programs = new ProgramSet(1);
        var builder = ProgramSet.NewBuilder();
        builder.AddKvorum(options =>
        {
            options.DataPath = programs.DataPath;
            options.Members["node"] = programs.PeerUrl(1);
        });

        await programs.StartAsync(1, builder.Build());

        var members = await programs.Client(1).ListMembersAsync(new() { Timeout = Until.Patience }, Until.Cancel);
        Assert.Equal("node", Assert.Single(members).Name);
    }

    [Fact]
    public async Task A_node_with_others_needs_an_address() => await RefusedAsync(
        options =>
        {
            options.Name = "one";
            options.Members["other"] = Url;
        },
        "KvorumOptions.PeerUrl: expected the URL where the other members reach this node, here or under one in "
        + "KvorumOptions.Members, found none.");

    [Fact]
    public async Task A_peer_url_that_the_members_contradict_is_refused() => await RefusedAsync(
        options =>
        {
            (options.Name, options.PeerUrl) = ("one", new Uri("http://127.0.0.1:1"));
            options.Members["one"] = Url;
        },
        "KvorumOptions.PeerUrl: expected http://127.0.0.1:2380/, the URL of one in KvorumOptions.Members, found "
        + "http://127.0.0.1:1/.");

    [Fact]
    public async Task Times_that_do_not_fit_are_named_as_properties() => await RefusedAsync(
        options => options.ElectionTimeout = TimeSpan.FromMilliseconds(100),
        "KvorumOptions.ElectionTimeout: expected at least 5 times KvorumOptions.HeartbeatInterval (500 ms), found "
        + "100 ms.");

    [Fact]
    public async Task Clear_text_on_a_network_is_refused() => await RefusedAsync(
        options => options.ClientUrls.Add(new Uri("http://192.0.2.1:2379")),
        "KvorumOptions.ClientUrls: expected an https:// URL or a loopback address, because clear text would let anyone "
        + "on the network read and write; use https:// with a certificate, or set KvorumOptions.AllowInsecure when the "
        + "network is trusted, found \"http://192.0.2.1:2379/\".");

    [Fact]
    public async Task A_scope_is_one_word() => await RefusedAsync(
        options => options.ClusterScope = "a b",
        "KvorumOptions.ClusterScope: expected at most 63 ASCII characters, without spaces, found \"a b\".");

    [Fact]
    public async Task A_missing_certificate_file_is_named() => await RefusedAsync(
        options => options.PeerTls = new TlsFiles { CertificatePath = "node.crt" },
        "KvorumOptions.PeerTls.CertificatePath: expected KvorumOptions.PeerTls.KeyPath as well, found none.");

    [Fact]
    public async Task Members_and_a_cluster_to_join_are_refused_together() => await RefusedAsync(
        options =>
        {
            options.Name = "one";
            options.Members["one"] = Url;
            options.Members["two"] = new Uri("http://127.0.0.1:2390");
            options.JoinUrls.Add(new Uri("http://127.0.0.1:5000/kvorum"));
        },
        "KvorumOptions.JoinUrls: expected no other node in KvorumOptions.Members: a joining node gets the members from "
        + "the cluster, found 2 members there.");

    [Fact]
    public async Task A_busy_port_is_named_with_its_option()
    {
        await using var programs = new ProgramSet(1);
        await programs.StartAsync(1);

        var error = await Assert.ThrowsAsync<IOException>(() => programs.StartAsync(2, options =>
        {
            options.Name = "p1";
            options.DataPath += "-again";
        }));

        var url = programs.PeerUrl(1);
        Assert.StartsWith(
            $"KvorumOptions.PeerListenUrl: cannot listen on {url}: port {url.Port} is in use by ", error.Message,
            StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("--listen-peer-urls: expected", "KvorumOptions.PeerListenUrl: expected")]
    [InlineData("set --allow-insecure when", "set KvorumOptions.AllowInsecure when")]
    [InlineData("start it with --join URL.", "start it with KvorumOptions.JoinUrls URL.")]
    [InlineData("--initial-cluster-state existing: no", "KvorumOptions.IsExistingCluster: no")]
    [InlineData("names of letters, and a name", "names of letters, and a name")]
    [InlineData("the file /data--name/key-file.pem", "the file /data--name/key-file.pem")]
    [InlineData("--unknown: a well-formed word", "--unknown: a well-formed word")]
    public void Flags_become_properties_and_other_words_stay(string message, string expected) =>
        Assert.Equal(expected, OptionNames.InProperties(message));

    [Fact]
    public void The_programs_log_speaks_of_properties_too()
    {
        using var lines = new Lines();
        using var loggers = LoggerFactory.Create(logging => logging.AddProvider(lines));

        new EmbeddedLoggers(loggers).CreateLogger("any").Log(
            LogLevel.Warning, default, Url, null, (url, _) => $"--join: no answer from {url}");

        Assert.Equal([$"KvorumOptions.JoinUrls: no answer from {Url}"], lines);
    }

    [Fact]
    public async Task The_programs_log_has_no_line_for_each_request_that_fails_without_a_leader()
    {
        await using var programs = new ProgramSet(2);
        var app = await programs.StartAsync(1);
        var gate = app.Services.GetRequiredKeyedService<EmbeddedNode>("").Server?.Context.Gate;
        Assert.NotNull(gate);
        using var lines = new Lines();
        var log = new SlowRequestLog(gate, TimeSpan.FromSeconds(1), lines, TimeProvider.System);
        var slow = new SlowRequest("Range", default, null, Succeeded: true, default, log.Threshold, default, default);

        log.Add(slow with { Succeeded = false });
        log.Add(slow);

        Assert.Contains("succeeded", Assert.Single(lines), StringComparison.Ordinal);
    }

    private static async Task RefusedAsync(Action<KvorumOptions> configure, string message)
    {
        var builder = ProgramSet.NewBuilder();
        builder.AddKvorum(configure);
        await using WebApplication app = builder.Build();

        var error = await Assert.ThrowsAsync<OptionsValidationException>(() => app.StartAsync(Until.Cancel));

        Assert.Equal(message, error.Message);
    }

    /// <summary>Keeps what is logged.</summary>
    private sealed class Lines : List<string>, ILoggerProvider, ILogger
    {
        public ILogger CreateLogger(string categoryName) => this;

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(
            LogLevel logLevel, EventId eventId, TState state, Exception? exception,
            Func<TState, Exception?, string> formatter) => Add(formatter(state, exception));

        public void Dispose()
        {
        }
    }
}
