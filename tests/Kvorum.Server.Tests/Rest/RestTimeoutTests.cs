namespace Kvorum.Server.Tests.Rest;

public sealed class RestTimeoutTests
{
    [Fact]
    public async Task The_request_timeout_limits_a_write()
    {
        await using var host = await RestHost.StartAsync();
        using var response = await host.SendAsync("PUT", "/v1/kv/a", [.. "b"u8]);

        response.EnsureSuccessStatusCode();
        Assert.Equal(host.Context.Options.RequestTimeout, host.Kvorum.LastTimeout);
    }
}
