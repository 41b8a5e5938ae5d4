using System.Net;

namespace Kvorum.Embedding.Tests;

/// <summary>samples/ShopLedger does what its README says.</summary>
[Trait("Campaign", "sample")]
public sealed class LedgerSampleTests : IDisposable
{
    private readonly TemporaryDirectory _folder = new();
    private readonly int _port = FreePorts.Block(14);
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });

    [Fact]
    public async Task Three_copies_agree_on_concurrent_commands_and_a_killed_one_replays_them()
    {
        using var first = Start(1);
        using var second = Start(2);
        using var third = Start(3);
        await Task.WhenAll(ListensAsync(first), ListensAsync(second), ListensAsync(third));
        Assert.Equal(HttpStatusCode.OK, await TransferAsync(1, "bank/ada/10"));

        var results = await Task.WhenAll(
            Enumerable.Range(0, 30).Select(n => TransferAsync((n % 3) + 1, "ada/grace/1")));

        Assert.Equal(10, results.Count(status => status is HttpStatusCode.OK));
        Assert.Equal(20, results.Count(status => status is HttpStatusCode.Conflict));
        Assert.All(
            await Task.WhenAll(Enumerable.Range(1, 3).Select(BalancesAsync)),
            balances => Assert.Equal("""{"ada":0,"bank":-10,"grace":10}""", balances));
        first.Kill();
        Assert.Equal(HttpStatusCode.OK, await TransferAsync(2, "grace/ada/4"));
        using var again = Start(1);
        await ListensAsync(again);
        Assert.Equal("""{"ada":4,"bank":-10,"grace":6}""", await BalancesAsync(1));
    }

    public void Dispose()
    {
        _http.Dispose();
        _folder.Dispose();
    }

    private static async Task ListensAsync(KvorumProcess copy)
    {
        await Wait.UntilAsync(
            "the start", 3 * Wait.Usual, () => copy.HasExited || copy.Output.Contains("Now listening"));
        Assert.False(copy.HasExited, copy.Output + copy.Errors);
    }

    private KvorumProcess Start(int copy) => KvorumProcess.Start(
        KvorumProcess.BuiltProgram("ShopLedger"),
        ["--copy", $"{copy}", "--port", $"{_port}", "--data", _folder.Path], new Dictionary<string, string>());

    private Task<string> BalancesAsync(int copy) => _http.GetStringAsync($"http://127.0.0.1:{_port + copy}/balances");

    private async Task<HttpStatusCode> TransferAsync(int copy, string transfer)
    {
        using var response = await _http.PostAsync($"http://127.0.0.1:{_port + copy}/transfers/{transfer}", null);
        return response.StatusCode;
    }
}
