using Microsoft.FeatureManagement;

namespace Kvorum.ServiceDiscovery.Tests;

/// <summary>The document of the guide's section on <c>AddKvorumJson</c>, with the real libraries.</summary>
public sealed class SwitchTests(SharedNode node)
{
    [Fact]
    public async Task One_put_switches_a_feature_flag_and_a_route()
    {
        var key = $"{SharedNode.NewName()}.json";
        var document = Repository.Read("docs/guide/discovery.md").Split("```json\n")[1].Split("```")[0];
        await using var old = await App.ServiceAsync(node.Endpoints, "orders");
        await using var next = await App.ServiceAsync(node.Endpoints, "orders-v2");
        await old.LogsAsync("Registered");
        await next.LogsAsync("Registered");
        await node.Client.PutAsync(key, document);
        await using var gateway = await App.CallerAsync(node.Endpoints, ["orders", "orders-v2"], builder =>
        {
            builder.Configuration.AddKvorumJson(node.Endpoints, key);
            builder.Services.AddFeatureManagement();
            builder.Services.AddReverseProxy().LoadFromConfig(builder.Configuration.GetSection("ReverseProxy"))
                .AddServiceDiscoveryDestinationResolver();
        });
        Assert.Equal((false, old.Url), await ObserveAsync());

        await node.Client.PutAsync(
            key, document.Replace("false", "true").Replace("http://orders", "http://orders-v2"));

        await Wait.UntilAsync("the switch", Wait.Usual, async () => await ObserveAsync() == (true, next.Url));

        async Task<(bool, string)> ObserveAsync() => (
            await gateway.Get<IFeatureManager>().IsEnabledAsync("NewCheckout"),
            await App.Plain.GetStringAsync($"{gateway.Url}/who"));
    }
}
