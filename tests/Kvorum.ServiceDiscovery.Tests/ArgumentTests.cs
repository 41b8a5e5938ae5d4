using Microsoft.Extensions.Hosting;

namespace Kvorum.ServiceDiscovery.Tests;

public sealed class ArgumentTests
{
    private readonly ServiceCollection _services = new();

    [Theory]
    [InlineData("")]
    [InlineData("Orders")]
    [InlineData("a/b")]
    [InlineData("a b")]
    [InlineData("orders:80")]
    [InlineData("http://orders")]
    [InlineData("bücher")]
    [InlineData("a..b")]
    [InlineData(".a")]
    [InlineData("a.")]
    [InlineData("10.0.0.1")]
    [InlineData("7")]
    [InlineData("a\nb")]
    [InlineData(null)]
    public void A_bad_name_is_refused_with_the_rule(string? name)
    {
        // A null name stands for a setting that is missing.
        Assert.All(
            [
                Assert.Throws<ArgumentException>(() => _services.AddKvorumRegistration(name!)),
                Assert.Throws<ArgumentException>(() => _services.AddKvorumServiceDiscovery(["good", name!])),
            ],
            failure => Assert.Matches("^Service name: expected a host name of lower-case[^\n]*$", failure.Message));
        Assert.Empty(_services);
    }

    [Theory]
    [InlineData("http://0.0.0.0:80")]
    [InlineData("http://[::]:80")]
    [InlineData("http://*:80")]
    [InlineData("http://+:80")]
    [InlineData("http://unix:/run/a.sock")]
    [InlineData("http://:80")]
    [InlineData("host:80")]
    [InlineData("ftp://host:80")]
    [InlineData("http://host:80/api")]
    [InlineData("http://host:80?a")]
    [InlineData("http://me:secret@host:80")]
    public void A_url_that_callers_cannot_use_is_refused(string url)
    {
        var failure = Assert.Throws<ArgumentException>(
            () => _services.AddKvorumRegistration("orders", options => options.Urls.Add(url)));

        Assert.Contains("ServiceRegistrationOptions.Urls: expected http://HOST:PORT", failure.Message);
        Assert.DoesNotContain("secret", failure.Message);
    }

    [Fact]
    public void An_option_out_of_range_is_named()
    {
        Assert.Contains(".Ttl: expected 1 s", Refusal(options => options.Ttl = TimeSpan.FromMilliseconds(10)));
        Assert.Contains(".Ttl: expected 1 s", Refusal(options => options.Ttl = TimeSpan.MaxValue));
        Assert.Contains(".DrainTime: expected", Refusal(options => options.DrainTime = Timeout.InfiniteTimeSpan));
        Assert.Contains(".HealthTag: expected", Refusal(options => options.HealthTag = ""));
        Assert.Contains("ends in '/'", Refusal(options => options.KeyPrefix = "services"));
        Assert.Contains(".Urls: expected at most 16", Refusal(
            options => Enumerable.Range(1, 17).Select(Entries.Url).ToList().ForEach(options.Urls.Add)));

        string Refusal(Action<ServiceRegistrationOptions> configure) =>
            Assert.Throws<ArgumentException>(() => _services.AddKvorumRegistration("orders", configure)).Message;
    }

    [Fact]
    public void A_name_has_one_registration_and_one_prefix()
    {
        _services.AddKvorumRegistration("orders").AddKvorumRegistration("_grpc.orders")
            .AddKvorumServiceDiscovery(["orders", "a-b_c.d1"]).AddKvorumServiceDiscovery(["orders"]);

        Assert.Contains("already registered", Refusal(() => _services.AddKvorumRegistration("orders")));
        Assert.Contains("Keep one", Refusal(() => _services.AddKvorumServiceDiscovery(["orders"], "other/")));
        Assert.Contains("at least one", Refusal(() => _services.AddKvorumServiceDiscovery([])));
        Assert.Contains("ends in '/'", Refusal(() => _services.AddKvorumServiceDiscovery(["a"], "other")));

        static string Refusal(Action add) => Assert.Throws<ArgumentException>(add).Message;
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_host_without_a_client_fails_to_start_with_the_remedy(bool isService)
    {
        var builder = Host.CreateEmptyApplicationBuilder(null);
        _ = isService ? builder.Services.AddKvorumRegistration("a") : builder.Services.AddKvorumServiceDiscovery(["a"]);
        using var host = builder.Build();

        var failure = await Assert.ThrowsAsync<InvalidOperationException>(() => host.StartAsync());

        Assert.Contains("Call AddKvorumClient", failure.Message);
    }
}
