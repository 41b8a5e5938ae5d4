using System.Diagnostics;
using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Kvorum.Client;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;

namespace Kvorum.Aspire.Tests;

public sealed class ClientTests
{
    private const string Section = "Aspire:Kvorum:Client";

    [Fact]
    public async Task A_cluster_that_is_down_at_start_is_unhealthy_and_then_serves_a_user_over_mutual_tls()
    {
        using var directory = new TemporaryDirectory();
        var (certificate, key) = WriteCertificate(directory);
        var port = FreePorts.Block(2);

        // On a busy machine the node can miss a ping, and adding the user would then have an unknown outcome.
        var secure = $"Endpoints=127.0.0.1:{port};CaCert={certificate};Cert={certificate};Key={key};PingInterval=60s";
        var builder = Builder(
            ("ConnectionStrings:kv", $"{secure};User=root;Password='se;cret';Timeout=60s"),
            ("ConnectionStrings:guest", $"{secure};Timeout=500ms"));
        builder.AddKvorumClient("kv");
        builder.AddKeyedKvorumClient("guest");
        using var host = builder.Build();
        await host.StartAsync();
        var health = host.Services.GetRequiredService<HealthCheckService>();
        var client = host.Services.GetRequiredService<KvorumClient>();
        var guest = host.Services.GetRequiredKeyedService<KvorumClient>("guest");

        Assert.Equal(HealthStatus.Unhealthy, (await health.CheckHealthAsync(c => c.Name == "Kvorum_guest")).Status);
        var earlyPut = client.PutAsync("colour", "red");
        using var node = KvorumProcess.Start(
            "serve", "--exit-when-stdin-closes", "--data-dir", directory.At("data"), "--bcrypt-cost", "4",
            "--listen-client-urls", $"https://127.0.0.1:{port}", "--listen-peer-urls", $"http://127.0.0.1:{port + 1}",
            "--cert-file", certificate, "--key-file", key, "--trusted-ca-file", certificate, "--client-cert-auth");
        await earlyPut;
        await client.Auth.AddUserAsync("root", "se;cret");
        await client.Auth.GrantRoleAsync("root", "root");
        await client.Auth.EnableAsync();

        Assert.Equal("red", (await client.GetAsync("colour"))?.Text);
        Assert.Equal(HealthStatus.Healthy, (await health.CheckHealthAsync(c => c.Name == "Kvorum")).Status);
        await Assert.ThrowsAnyAsync<KvorumRefusedException>(
            () => guest.GetAsync("colour", new ReadOptions { Timeout = Wait.Usual }));
    }

    [Theory]
    [InlineData("ConnectionStrings:other", "a:1", "ConnectionStrings:kv: expected a connection string")]
    [InlineData("ConnectionStrings:kv", "a:1;Timeout=soon", "ConnectionStrings:kv: Timeout: expected")]
    [InlineData($"{Section}:ConnectionString", "a:1;User=me", $"{Section}:ConnectionString: User, Password:")]
    [InlineData($"{Section}:kv:DisableTracing", "yes", $"{Section}:kv:DisableTracing: expected true or false")]
    public async Task A_wrong_setting_stops_the_start_with_its_name(string setting, string value, string expected)
    {
        foreach (var isKeyed in (bool[])[false, true])
        {
            var builder = Builder((setting, value));

            var error = await Assert.ThrowsAsync<InvalidOperationException>(async () =>
            {
                (isKeyed ? (Action)(() => builder.AddKeyedKvorumClient("kv")) : () => builder.AddKvorumClient("kv"))();
                using var host = builder.Build();
                await host.StartAsync();
            });

            Assert.StartsWith(expected, error.Message, StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task Specific_settings_override_general_ones_and_code_overrides_both()
    {
        var builder = Builder(
            ($"{Section}:ConnectionString", "general:1"), ($"{Section}:DisableHealthChecks", "true"),
            ($"{Section}:b:ConnectionString", "named:1"), ($"{Section}:b:DisableHealthChecks", " False "),
            ($"{Section}:c:ConnectionString", "named:1"), ("ConnectionStrings:c", "connection:1"),
            ("ConnectionStrings:d", "connection:1"));
        var hosts = new SortedDictionary<string, string>(StringComparer.Ordinal);
        foreach (var name in (string[])["a", "b", "b", "c", "d"])
        {
            builder.AddKeyedKvorumClient(
                name,
                settings => settings.ConnectionString = name == "d" ? "code:1" : settings.ConnectionString,
                options =>
                {
                    hosts[name] = options.Endpoints[0].Host;
                    return options;
                });
        }

        using var host = builder.Build();
        await host.StartAsync();

        Assert.Equal(["general", "named", "connection", "code"], hosts.Values);
        Assert.Null(host.Services.GetService<KvorumClient>());
        var checks = host.Services.GetRequiredService<IOptions<HealthCheckServiceOptions>>();
        Assert.Equal("Kvorum_b", Assert.Single(checks.Value.Registrations).Name);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Tracing_is_on_unless_it_is_disabled(bool isDisabled)
    {
        var builder = Builder(("ConnectionStrings:kv", "a:1"), ($"{Section}:DisableTracing", $"{isDisabled}"));
        builder.AddKvorumClient("kv");
        using var host = builder.Build();
        await host.StartAsync();

        using var source = new ActivitySource("Kvorum.Client");
        Assert.Equal(!isDisabled, source.HasListeners());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Metrics_are_on_unless_they_are_disabled(bool isDisabled)
    {
        var builder = Builder(("ConnectionStrings:kv", "a:1"), ($"{Section}:DisableMetrics", $"{isDisabled}"));
        builder.AddKvorumClient("kv");
        using var host = builder.Build();
        await host.StartAsync();

        Assert.Equal(!isDisabled, host.Services.GetService<OpenTelemetry.Metrics.MeterProvider>() is not null);
    }

    private static HostApplicationBuilder Builder(params (string Key, string? Value)[] settings)
    {
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Configuration.AddInMemoryCollection(settings.ToDictionary());
        return builder;
    }

    private static (string Certificate, string Key) WriteCertificate(TemporaryDirectory directory)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=node", key, HashAlgorithmName.SHA256);
        var names = new SubjectAlternativeNameBuilder();
        names.AddIpAddress(IPAddress.Loopback);
        request.CertificateExtensions.Add(names.Build());
        var now = DateTimeOffset.UtcNow;
        using var certificate = request.CreateSelfSigned(now.AddHours(-1), now.AddHours(1));
        File.WriteAllText(directory.At("node.crt"), certificate.ExportCertificatePem());
        File.WriteAllText(directory.At("node.key"), key.ExportPkcs8PrivateKeyPem());
        return (directory.At("node.crt"), directory.At("node.key"));
    }
}
