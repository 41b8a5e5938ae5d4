using Kvorum.Server.Tests.Rest;

namespace Kvorum.Server.Tests.Etcd;

public sealed class EtcdTimeoutTests
{
    [Theory]
    [InlineData("/v3/kv/put")]
    [InlineData("/v3/kv/range")]
    public async Task The_request_timeout_limits_a_call_with_a_later_deadline(string path)
    {
        await using var host = await RestHost.StartAsync();
        using var response = await host.SendAsync("POST", path, [.. """{"key":"YQ=="}"""u8], ("grpc-timeout", "1H"));

        response.EnsureSuccessStatusCode();
        Assert.Equal(host.Context.Options.RequestTimeout, host.Kvorum.LastTimeout);
    }
}
