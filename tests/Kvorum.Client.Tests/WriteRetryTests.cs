using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace Kvorum.Client.Tests;

public sealed class WriteRetryTests
{
    /// <summary>The server that ignores stamps stands for etcd behind a proxy, whose headers look like ours.</summary>
    [Theory]
    [InlineData(true, "etcdserver: request timed out", 2)]
    [InlineData(false, "etcdserver: request timed out", 1)]
    [InlineData(false, "etcdserver: no leader", 2)]
    public async Task A_write_is_sent_again_only_if_it_cannot_be_applied_twice(bool readsStamps, string error, int sent)
    {
        var puts = 0;
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(
            kestrel => kestrel.Listen(IPAddress.Loopback, 0, port => port.Protocols = HttpProtocols.Http2));
        await using var server = builder.Build();
        server.Run(async http =>
        {
            await http.Request.Body.CopyToAsync(Stream.Null);
            var (status, message) =
                readsStamps && http.Request.Headers["kvorum-sequence"] == "0" ? ("3", "kvorum-session and more")
                : http.Request.Path == "/etcdserverpb.KV/Put" && Interlocked.Increment(ref puts) == 1 ? ("14", error)
                : ("0", "");
            (http.Response.Headers["grpc-status"], http.Response.Headers["grpc-message"]) = (status, message);
            await http.Response.Body.WriteAsync(status == "0" ? (byte[])[0, 0, 0, 0, 2, 0x0A, 0] : []);
        });
        await server.StartAsync();
        using var client = new KvorumClient(new KvorumClientOptions
        {
            Endpoints = [new Uri(server.Urls.Single())],
            Timeout = TimeSpan.FromMinutes(1),
            PingInterval = TimeSpan.FromMinutes(1),
        });

        var failure = await Record.ExceptionAsync(() => client.PutAsync("a", "b"));

        Assert.Equal(sent, puts);
        Assert.Equal(sent == 1 ? typeof(KvorumOutcomeUnknownException) : null, failure?.GetType());
    }
}
