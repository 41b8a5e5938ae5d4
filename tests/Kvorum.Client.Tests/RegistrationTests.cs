using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Kvorum.Client.Tests;

public sealed class RegistrationTests
{
    private const string Unused = "127.0.0.1:1";

    [Fact]
    public async Task Wrong_options_fail_the_start_and_not_the_registration()
    {
        using var host = Build(services => services.AddKvorumClient(""));

        var error = await Assert.ThrowsAsync<ArgumentException>(() => host.StartAsync());

        Assert.StartsWith("Endpoints:", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public Task Options_that_are_not_in_effect_and_factories_are_not_checked() =>
        Assert.AllAsync<Action<IServiceCollection>>(
            [
                services => services.AddKvorumClient(Unused).AddKvorumClient(""),
                services => services.AddKvorumClient("").AddSingleton(_ => new KvorumClient(Unused)),
                services => services.AddKvorumClient(_ => throw new InvalidOperationException()).AddKvorumClient(""),
            ],
            async register =>
            {
                using var host = Build(register);
                Assert.Null(await Record.ExceptionAsync(() => host.StartAsync()));
                await host.StopAsync();
            });

    [Theory]
    [InlineData("localhost", 80)]
    [InlineData("http://n1.example/", 80)]
    [InlineData("dns+https://nodes.example", 443)]
    [InlineData("[::1]", 80)]
    [InlineData("localhost:80", null)]
    [InlineData("dns+http://nodes.example:2379", null)]
    public void An_endpoint_without_a_port_is_reported_before_any_call(string endpoint, int? guessed)
    {
        using var log = new RecordedLog();

        using var client = new KvorumClient(
            new KvorumClientOptions { Endpoints = KvorumClientOptions.ParseEndpoints(endpoint), Loggers = log });

        Assert.Equal(
            guessed is null ? [] : [$"it means port {guessed}. A node's default is 2379."],
            log.Lines.Select(line => line.Split(", so ")[^1]));
    }

    private static IHost Build(Action<IServiceCollection> register)
    {
        var builder = Host.CreateEmptyApplicationBuilder(settings: null);
        register(builder.Services);
        return builder.Build();
    }
}
