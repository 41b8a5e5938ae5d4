using System.Diagnostics;
using System.IO.Pipelines;
using System.Net;
using Kvorum.Server.Http;
using Kvorum.Server.Tracing;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace Kvorum.Server.Tests.Hosting;

public sealed class ClientAbortTests
{
    [Theory]
    [InlineData(HttpProtocols.Http2, "client")]
    [InlineData(HttpProtocols.Http2, "request")]
    [InlineData(HttpProtocols.Http2, "connection")]
    [InlineData(HttpProtocols.Http1, "request")]
    [InlineData(HttpProtocols.Http1, "connection")]
    public async Task An_abort_is_recognized_before_Kestrel_cancels_the_request(HttpProtocols protocol, string abort)
    {
        var cancel = TestContext.Current.CancellationToken;
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(
            kestrel => kestrel.Listen(IPAddress.Loopback, 0, port => port.Protocols = protocol));
        await using var app = builder.Build();
        using var reset = new CancellationTokenSource();
        var verdicts = new TaskCompletionSource<(bool, bool)>(TaskCreationOptions.RunContinuationsAsynchronously);
        app.Run(async http =>
        {
            http.RequestAborted = CancellationToken.None;
            var ofOtherError = ClientAbort.Caused(new IOException("disk"), http)
                || ClientAbort.Caused(new TaskCanceledException(), http);
            var reading = http.Request.Body.CopyToAsync(Stream.Null, cancel);
            switch (abort)
            {
                case "client": await reset.CancelAsync(); break;
                case "request": http.Abort(); break;
                default: http.Features.GetRequiredFeature<IConnectionLifetimeFeature>().Abort(); break;
            }

            Exception failure = (protocol, abort) is (HttpProtocols.Http2, "client" or "connection")
                ? await Assert.ThrowsAsync<IOException>(() => reading)
                : await Assert.ThrowsAnyAsync<OperationCanceledException>(() => reading);
            await reset.CancelAsync();
            verdicts.SetResult((ofOtherError, ClientAbort.Caused(failure, http)));
        });
        await app.StartAsync(cancel);

        using var client = new HttpClient(new SocketsHttpHandler { UseProxy = false })
        {
            DefaultRequestVersion = protocol is HttpProtocols.Http2 ? HttpVersion.Version20 : HttpVersion.Version11,
            DefaultVersionPolicy = HttpVersionPolicy.RequestVersionExact,
        };
        client.DefaultRequestHeaders.ExpectContinue = true; // Flushes the headers.
        using var endless = new StreamContent(new Pipe().Reader.AsStream());
        var error = await Record.ExceptionAsync(
            () => client.PostAsync(new Uri(app.Urls.Single()), endless, reset.Token));

        Assert.True(
            (error, abort) is (OperationCanceledException, _) or (HttpRequestException, not "client"), $"{error}");
        Assert.Equal((false, true), await verdicts.Task.WaitAsync(Wait.Usual, cancel));
    }

    [Theory]
    [InlineData(false, 200)]
    [InlineData(true, 499)]
    public void A_span_shows_an_abort_before_Kestrel_cancels_the_request(bool isAborted, int status)
    {
        using var span = new Activity("request");

        span.Start().EndHttp(new DefaultHttpContext(), isAborted);

        Assert.Equal(status, span.GetTagItem("http.response.status_code"));
    }
}
