using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.TestHost;
using Microsoft.Extensions.Hosting;

namespace Kvorum.ServiceDiscovery.Tests;

/// <summary>Which address an instance registers.</summary>
public sealed class AddressTests(SharedNode node)
{
    private readonly string _name = SharedNode.NewName();

    [Fact]
    public async Task The_entry_has_etcds_format_and_the_real_port()
    {
        await using var service = await App.ServiceAsync(node.Endpoints, _name);

        var entry = await node.Client.ListedAsync(_name);

        Assert.Equal($"services/{_name}/{service.Authority}", entry.Key.ToString());
        Assert.Equal(
            $$"""{"Op":0,"Addr":"{{service.Authority}}","Metadata":null,"Urls":["{{service.Url}}"]}""", entry.Text);
        Assert.Equal(TimeSpan.FromSeconds(10), (await node.Client.FindLeaseAsync(entry.LeaseId))?.Ttl);
    }

    [Fact]
    public async Task Port_0_is_the_listeners_and_any_other_port_stays()
    {
        await using var service = await App.ServiceAsync(node.Endpoints, _name, options =>
        {
            options.Urls.Add("HTTP://My_Host:0/");
            options.Urls.Add("https://[::1]");
        });
        var port = new Uri(service.Url).Port;

        Assert.Equal(
            $$"""{"Op":0,"Addr":"my_host:{{port}}","Metadata":null,"""
                + $$"""
                "Urls":["http://my_host:{{port}}","https://[::1]:443"]}
                """,
            (await node.Client.ListedAsync(_name)).Text);
        Assert.Empty(service.Logged("Warning"));
    }

    [Theory]
    [InlineData("http://127.0.0.1:0;http://127.0.0.1:0", null, "exactly one port with the scheme http;")]
    [InlineData("http://127.0.0.1:0;http://127.0.0.1:0", "http://host:0", "exactly one port with the scheme http;")]
    [InlineData("http://127.0.0.1:0", "https://host:0", "exactly one port with the scheme https;")]
    [InlineData("http://unix:SOCKET", null, "a TCP listener")]
    public async Task A_listener_without_a_usable_address_fails_the_start(string listeners, string? url, string problem)
    {
        using var folder = new TemporaryDirectory();
        Assert.SkipWhen(OperatingSystem.IsWindows() && listeners.Contains("unix"), "Needs a Unix path.");

        var starting = App.StartAsync(node.Endpoints, builder =>
        {
            builder.WebHost.UseUrls(listeners.Replace("SOCKET", folder.At("s")).Split(';'));
            builder.Services.AddKvorumRegistration(_name, options => options.Urls.Add("http://host:80"));
            builder.Services.AddKvorumRegistration(
                $"_b.{_name}", options => new[] { url }.OfType<string>().ToList().ForEach(options.Urls.Add));
        });

        var failure = await Assert.ThrowsAsync<InvalidOperationException>(() => starting);
        Assert.Contains(problem, failure.Message);
        Assert.Contains("options => options.Urls.Add(", failure.Message);
        Assert.Empty(await node.Client.EntriesAsync(_name));
    }

    [Fact]
    public async Task A_test_server_registers_nothing()
    {
        await using var service = await App.ServiceAsync(
            node.Endpoints, _name, options => options.Urls.Add("http://host:80"),
            builder => builder.WebHost.UseTestServer());

        Assert.Single(service.Logged("no server listens"));
        Assert.Empty(service.Logged("Registered"));
    }

    [Fact]
    public async Task A_host_without_a_web_server_registers_only_the_urls_that_it_names()
    {
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddKvorumClient(node.Endpoints).AddKvorumRegistration($"_none.{_name}")
            .AddKvorumRegistration(_name, options => options.Urls.Add("http://host:80"));
        using (var host = builder.Build())
        {
            await host.StartAsync();
            await node.Client.ListedAsync(_name);
            Assert.Empty(await node.Client.EntriesAsync($"_none.{_name}"));
        }

        await node.Client.UnlistedAsync(_name); // Disposal without a stop withdraws too.
    }

    [Theory]
    [Trait("Campaign", "sample")]
    [InlineData("Urls=http://*:8080", "options.Urls.Add($\"http://{System.Net.Dns.GetHostName()}:0\")")]
    [InlineData("Urls=http://0.0.0.0:8080", "not a wildcard; the server listens on http://0.0.0.0:8080")]
    [InlineData("Urls=http://*:8080 Entry:Urls:0=http://10.9.0.1:0", "Registered services/orders/10.9.0.1:8080")]
    [InlineData("Urls=http://localhost:8080", "services/orders/localhost:8080 has a loopback address")]
    public async Task Wildcards_and_loopback_are_noticed_on_a_machine_with_a_network(string settings, string message)
    {
        using var folder = new TemporaryDirectory();
        var ip = Tool.Require("ip", "Debian package iproute2");
        using var instance = KvorumProcess.Start(
            Tool.Require("unshare", "Debian package util-linux"),
            [
                "-rn", "sh", "-ec", $"{ip} link set lo up; {ip} address add 10.9.0.1/32 dev lo; exec \"$@\"", "sh",
                InstanceProcess.Program, "instance", .. settings.Split(' '), "Node:Name=a", "Node:AllowInsecure=true",
                "Node:Members:a=http://10.9.0.1:2380", $"Node:DataPath={folder.At("data")}",
            ],
            new Dictionary<string, string>());

        await Wait.UntilAsync(message, 2 * Wait.Usual, () => instance.HasExited || instance.Output.Contains(message));

        if (!message.Contains("services/"))
        {
            Assert.Equal(1, await instance.WaitForExitAsync(Wait.Usual));
        }

        Assert.Contains(message, instance.Output + instance.Errors);
    }
}
