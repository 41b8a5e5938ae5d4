using System.Collections.Concurrent;

namespace Kvorum.ServiceDiscovery.Tests;

/// <summary>samples/ShopGateway does what its README says.</summary>
[Trait("Campaign", "sample")]
public sealed class SampleTests
{
    [Fact]
    public async Task One_command_starts_a_gateway_whose_instances_change_without_a_failed_request()
    {
        using var folder = new TemporaryDirectory();
        var port = FreePorts.Block(3);
        var url = Entries.Url(port);
        using var gateway = KvorumProcess.Start(
            KvorumProcess.BuiltProgram("ShopGateway"), ["--port", $"{port}", "--data", folder.At("data")],
            new Dictionary<string, string>());
        await Wait.UntilAsync(
            "the start", 3 * Wait.Usual, () => gateway.HasExited || gateway.Output.Contains("Ctrl-C"));
        Assert.False(gateway.HasExited, gateway.Output + gateway.Errors);
        var reached = new ConcurrentDictionary<string, bool>();
        await CallUntilAsync(() => reached.Count == 2);

        var stopping = App.Plain.DeleteAsync($"{url}/instances/1");
        await CallUntilAsync(() => stopping.IsCompleted);
        using var stopped = await stopping;
        Assert.Equal("instance 1 has stopped\n", await stopped.Content.ReadAsStringAsync());
        reached.Clear();
        using var started = await App.Plain.PutAsync($"{url}/instances/3", null);
        await CallUntilAsync(() => reached.Count == 2);

        Assert.Equal(["instance 2 has no orders\n", "instance 3 has no orders\n"], reached.Keys.Order());
        gateway.Signal(KvorumProcess.SigTerm);
        Assert.Equal(0, await gateway.WaitForExitAsync(Wait.Usual));
        Assert.Equal(3, gateway.Output.Split("Withdrew services/orders/").Length - 1);

        // A failed request throws.
        Task CallUntilAsync(Func<bool> holds) => Wait.UntilAsync("the calls", 2 * Wait.Usual, async () =>
        {
            reached[await App.Plain.GetStringAsync($"{url}/orders")] = true;
            return holds();
        });
    }
}
