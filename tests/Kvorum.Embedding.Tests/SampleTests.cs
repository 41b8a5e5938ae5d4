using System.Diagnostics;
using System.Globalization;
using System.Text;
using Kvorum.Embedding.Tests.Running;

namespace Kvorum.Embedding.Tests;

/// <summary>samples/ShopConfig does what its README says.</summary>
[Trait("Campaign", "sample")]
public sealed class SampleTests
{
    [Fact]
    public async Task One_command_starts_three_shops_that_know_each_others_prices()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "Needs SIGTERM.");
        var directory = Directory.CreateTempSubdirectory("kvorum-shops-");
        var port = FreePorts.Block(13); // Three in a row, and three more ten above.
        var output = new StringBuilder();
        using var shops = Start(port, directory.FullName, output);
        try
        {
            await Until.TrueAsync(
                "the shops are ready", () => Text(output).Contains("Ctrl-C", StringComparison.Ordinal));
            using var http = new HttpClient();
            using var put = await http.PutAsync(
                new Uri($"http://127.0.0.1:{port}/prices/tea/2.50"), null, Until.Cancel);
            Assert.True(put.IsSuccessStatusCode);
            var price = new Uri($"http://127.0.0.1:{port + 1}/prices/tea");
            Assert.Equal(
                """{"item":"tea","price":2.50,"isSale":false}""", await http.GetStringAsync(price, Until.Cancel));

            using var sale = await http.PutAsync(
                new Uri($"http://127.0.0.1:{port + 2}/switches/sale/on"), null, Until.Cancel);
            Assert.True(sale.IsSuccessStatusCode);
            await Until.TrueAsync("the sale is on in all shops", async () =>
                await http.GetStringAsync(price, Until.Cancel) == """{"item":"tea","price":1.25,"isSale":true}""");

            using var signal = Process.Start("sh", ["-c", $"kill -TERM {shops.Id}"]);
            await shops.WaitForExitAsync(Until.Cancel).WaitAsync(Until.Patience, Until.Cancel);
            Assert.Equal(0, shops.ExitCode);
            foreach (var shop in Enumerable.Range(port, 3))
            {
                await Assert.ThrowsAsync<HttpRequestException>(
                    () => http.GetStringAsync(new Uri($"http://127.0.0.1:{shop}/health"), Until.Cancel));
            }
        }
        finally
        {
            shops.Kill(entireProcessTree: true);
            await shops.WaitForExitAsync(CancellationToken.None);
            directory.Delete(recursive: true);
        }
    }

    private static Process Start(int port, string dataPath, StringBuilder output)
    {
        var start = new ProcessStartInfo(
            Path.Combine(AppContext.BaseDirectory, "ShopConfig"),
            ["--port", port.ToString(CultureInfo.InvariantCulture), "--data", dataPath])
        {
            RedirectStandardOutput = true,
        };
        var shops = Process.Start(start) ?? throw new InvalidOperationException("The sample did not start.");
        shops.OutputDataReceived += (_, line) =>
        {
            lock (output)
            {
                output.AppendLine(line.Data);
            }
        };
        shops.BeginOutputReadLine();
        return shops;
    }

    private static string Text(StringBuilder output)
    {
        lock (output)
        {
            return output.ToString();
        }
    }
}
