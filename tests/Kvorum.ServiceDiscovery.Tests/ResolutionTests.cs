using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.ServiceDiscovery;

namespace Kvorum.ServiceDiscovery.Tests;

/// <summary>Which addresses a query gets.</summary>
public sealed class ResolutionTests(SharedNode node)
{
    private readonly KvorumClient _client = node.Client;
    private readonly string _name = SharedNode.NewName();

    [Fact]
    public async Task Only_a_client_that_asks_for_discovery_calls_the_instances_in_turn()
    {
        await using var first = await App.ServiceAsync(node.Endpoints, _name);
        await using var second = await App.ServiceAsync(node.Endpoints, _name);
        await first.LogsAsync("Registered");
        await second.LogsAsync("Registered");
        await using var caller = await App.CallerAsync(node.Endpoints, [_name]);

        string[] reached = [await WhoAsync(), await WhoAsync()]; // The first call waits for the first load.

        Assert.Equal(new[] { first.Url, second.Url }.Order(), reached.Order());
        Assert.Contains(Handlers("discovering"), handler => handler.Contains("Resolving"));
        Assert.DoesNotContain(Handlers("other"), handler => handler.Contains("Resolving"));

        Task<string> WhoAsync() => caller.Http.GetStringAsync($"https+http://{_name.ToUpperInvariant()}/who");

        IEnumerable<string> Handlers(string client)
        {
            var handler = caller.Get<IHttpMessageHandlerFactory>().CreateHandler(client);
            for (; handler is DelegatingHandler { InnerHandler: { } inner }; handler = inner)
            {
                yield return handler.GetType().Name;
            }
        }
    }

    [Fact]
    public async Task A_query_gets_the_first_scheme_that_any_instance_has()
    {
        await _client.PutAsync($"services/{_name}/a", """{"Addr":"h1:1","Urls":["http://h1:1"]}""");
        await using var caller = await App.CallerAsync(node.Endpoints, [_name]);
        await using var strict = await App.CallerAsync(node.Endpoints, [_name], builder => builder.Services
            .Configure<ServiceDiscoveryOptions>(options =>
            {
                options.AllowAllSchemes = false;
                options.AllowedSchemes = ["https"];
            }));
        Assert.Equal(["http://h1:1"], await caller.ResolveAsync($"https+http://{_name}"));
        Assert.Empty(await caller.ResolveAsync($"https://{_name}"));
        Assert.Empty(await strict.ResolveAsync($"https+http://{_name}"));
        Assert.Contains($"https://{_name}", Assert.Single(caller.Logged("is left to DNS")));

        await _client.PutAsync($"services/{_name}/b", """{"Addr":"h2:2","Urls":["http://h2:2","https://h2:3"]}""");
        await _client.PutAsync($"services/{_name}/c", """{"Addr":"h4:4"}""");

        await caller.ResolvesAsync($"https+http://{_name}", "https://h2:3", "https://h4:4");
        await caller.ResolvesAsync($"http://{_name}", "http://h1:1", "http://h2:2", "http://h4:4");
        await caller.ResolvesAsync(_name, "http://h1:1", "http://h2:2", "https://h2:3", "h4:4");
        await strict.ResolvesAsync($"https+http://{_name}", "https://h2:3", "https://h4:4");
    }

    [Fact]
    public async Task A_named_endpoint_has_its_own_entries_and_no_fallback()
    {
        await _client.AddAsync(_name, 1);
        await _client.AddAsync($"_grpc.{_name}", 2);
        await using var caller = await App.CallerAsync(node.Endpoints, [_name]);
        await using var narrow = await App.CallerAsync(node.Endpoints, [$"_grpc.{_name}"]);

        Assert.Equal([Entries.Url(1)], await caller.ResolveAsync($"http://{_name}"));
        Assert.Equal([Entries.Url(2)], await caller.ResolveAsync($"http://_grpc.{_name}"));
        Assert.Empty(await caller.ResolveAsync($"http://_admin.{_name}"));
        Assert.Equal([Entries.Url(2)], await narrow.ResolveAsync($"http://_grpc.{_name}"));
        Assert.Empty(await narrow.ResolveAsync($"http://{_name}"));
    }

    [Theory]
    [InlineData("")]
    [InlineData("/")]
    [InlineData("/eu/test/")]
    [InlineData("odd//")]
    public async Task Both_sides_can_use_another_prefix(string prefix)
    {
        await _client.AddAsync(_name, 1);
        await using var caller = await App.StartAsync(
            node.Endpoints, builder => builder.Services.AddKvorumServiceDiscovery([_name, $"_b.{_name}"], prefix));
        await using var service = await App.ServiceAsync(node.Endpoints, _name, options => options.KeyPrefix = prefix);
        await _client.PutAsync($"{prefix}_b.{_name}/x", Entries.Of(2));

        await caller.ResolvesAsync($"http://{_name}", service.Url);
        await caller.ResolvesAsync($"http://_b.{_name}", Entries.Url(2));
        Assert.NotNull(await _client.GetAsync($"{prefix}{_name}/{service.Authority}"));
    }

    [Fact]
    public async Task An_unlisted_name_is_neither_redirected_nor_delayed()
    {
        await using var mock = await App.StartAsync(null, _ => { });
        await using var impostor = await App.ServiceAsync(node.Endpoints, "localhost");
        await impostor.LogsAsync("Registered");
        await _client.AddAsync(_name, 1);
        using var link = new FrozenLink(node.Url);
        link.Freeze();
        await using var caller = await App.CallerAsync($"Endpoints={link.Url};Timeout=600s", [_name]);
        var url = $"http://localhost:{new Uri(mock.Url).Port}/who";

        Assert.Equal(mock.Url, await caller.Http.GetStringAsync(url).WaitAsync(Wait.Usual));
        link.Thaw();
        await caller.ResolvesAsync($"http://{_name}", Entries.Url(1));
        Assert.Equal(mock.Url, await caller.Http.GetStringAsync(url));
    }

    /// <summary>The settings are those that Aspire's <c>WithReference</c> passes as variables.</summary>
    [Theory]
    [InlineData(true, true)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    [InlineData(false, false)]
    public async Task With_Aspires_client_a_reference_wins_over_the_registry(bool hasReference, bool areDefaultsFirst)
    {
        await _client.AddAsync(_name, 1);
        await using var caller = await App.StartAsync(null, builder =>
        {
            builder.Configuration.AddCommandLine([$"ConnectionStrings:kv={node.Endpoints}"])
                .AddCommandLine(hasReference ? [$"services:{_name}:http:0={Entries.Url(2)}"] : []);
            builder.AddKvorumClient("kv");
            _ = areDefaultsFirst
                ? builder.Services.AddServiceDiscovery().AddKvorumServiceDiscovery([_name])
                : builder.Services.AddKvorumServiceDiscovery([_name]).AddServiceDiscovery();
        });

        Assert.Equal([Entries.Url(hasReference ? 2 : 1)], await caller.ResolveAsync($"http://{_name}"));
        Assert.Equal(hasReference ? 1 : 0, caller.Logged("its entries are not used").Length);
    }
}
