using System.IO.Pipelines;
using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace Kvorum.Server.Tests.Hosting;

public sealed class ClientAbortTests
{
    [Fact]
    public async Task A_stream_reset_is_recognized_before_Kestrel_cancels_the_request()
    {
        var cancel = TestContext.Current.CancellationToken;
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(
            kestrel => kestrel.Listen(IPAddress.Loopback, 0, port => port.Protocols = HttpProtocols.Http2));
        await using var app = builder.Build();
        using var reset = new CancellationTokenSource();
        var verdicts = new TaskCompletionSource<(bool, bool)>(TaskCreationOptions.RunContinuationsAsynchronously);
        app.Run(async http =>
        {
            http.RequestAborted = CancellationToken.None;
            var ofDiskError = ClientAbort.Caused(new IOException("disk"), http);
            var reading = http.Request.Body.CopyToAsync(Stream.Null, cancel);
            await reset.CancelAsync();
            var failure = await Assert.ThrowsAsync<IOException>(() => reading);
            verdicts.SetResult((ofDiskError, ClientAbort.Caused(failure, http)));
        });
        await app.StartAsync(cancel);

        using var client = new HttpClient(new SocketsHttpHandler { UseProxy = false })
        {
            DefaultRequestVersion = HttpVersion.Version20,
            DefaultVersionPolicy = HttpVersionPolicy.RequestVersionExact,
        };
        client.DefaultRequestHeaders.ExpectContinue = true; // Flushes the headers.
        using var endless = new StreamContent(new Pipe().Reader.AsStream());
        await Assert.ThrowsAnyAsync<OperationCanceledException>(
            () => client.PostAsync(new Uri(app.Urls.Single()), endless, reset.Token));

        Assert.Equal((false, true), await verdicts.Task.WaitAsync(Wait.Usual, cancel));
    }
}
