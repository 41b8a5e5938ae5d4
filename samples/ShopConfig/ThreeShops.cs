using System.Diagnostics;
using System.Runtime.InteropServices;

namespace ShopConfig;

/// <summary>Starts three shops as processes of their own, says what to try, and ends them with Ctrl-C.</summary>
internal static class ThreeShops
{
    private static readonly TimeSpan StartMax = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan StopMax = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan LookInterval = TimeSpan.FromMilliseconds(200);

    public static async Task<int> RunAsync(ShopSettings settings)
    {
        var asked = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        using var interrupt = OnSignal(PosixSignal.SIGINT, asked);
        using var terminate = OnSignal(PosixSignal.SIGTERM, asked);
        Process[] shops = [.. Enumerable.Range(1, ShopSettings.Shops).Select(shop => Start(settings, shop))];
        try
        {
            if (!await AreReadyAsync(settings, shops, asked.Task))
            {
                return asked.Task.IsCompleted ? 0 : 1;
            }

            Explain(settings, shops);
            var ended = shops.Select((shop, index) => TellEndAsync(settings, shop, index + 1, asked.Task));
            await Task.WhenAny(asked.Task, Task.WhenAll(ended));
            return asked.Task.IsCompleted ? 0 : 1;
        }
        finally
        {
            await StopAsync(shops);
        }
    }

    /// <summary>Ends a shop when the process that started it ends, however that one ended.</summary>
    public static void StopWithParent(IHostApplicationLifetime lifetime) => _ = Task.Run(async () =>
    {
        using var input = Console.OpenStandardInput();
        await input.CopyToAsync(Stream.Null); // Nobody writes there: it ends with the parent.
        lifetime.StopApplication();
    });

    private static Process Start(ShopSettings settings, int shop)
    {
        // Under 'dotnet ShopConfig.dll' the process is dotnet, and the program its first argument.
        var program = Environment.ProcessPath ?? "ShopConfig";
        string[] library = Path.GetFileNameWithoutExtension(program) == "dotnet"
            ? [Path.Combine(AppContext.BaseDirectory, "ShopConfig.dll")]
            : [];
        var start = new ProcessStartInfo(program, [.. library, .. settings.ArgumentsOf(shop), "--parent", "true"])
        {
            RedirectStandardInput = true,
        };
        return Process.Start(start) ?? throw new InvalidOperationException($"'{program}' did not start.");
    }

    /// <returns>False when asked to stop before, or when a shop ended; it has said why.</returns>
    private static async Task<bool> AreReadyAsync(ShopSettings settings, Process[] shops, Task asked)
    {
        using var http = new HttpClient();
        var clock = Stopwatch.StartNew();
        for (var shop = 1; shop <= ShopSettings.Shops; shop++)
        {
            while (!await IsHealthyAsync(http, settings.Url(shop)))
            {
                if (asked.IsCompleted || shops.Any(process => process.HasExited) || clock.Elapsed > StartMax)
                {
                    Console.Error.WriteLine($"shop-{shop} did not get ready.");
                    return false;
                }

                await asked.WaitAsync(LookInterval).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }

        return true;
    }

    private static async Task<bool> IsHealthyAsync(HttpClient http, string url)
    {
        try
        {
            return await http.GetStringAsync($"{url}/health") == "Healthy"; // "Degraded" while there is no leader.
        }
        catch (HttpRequestException)
        {
            return false; // Not there yet.
        }
    }

    private static void Explain(ShopSettings settings, Process[] shops)
    {
        for (var shop = 1; shop <= ShopSettings.Shops; shop++)
        {
            Console.WriteLine($"shop-{shop}  {settings.Url(shop)}  pid {shops[shop - 1].Id}");
        }

        Console.WriteLine($"""

            Set a price in one shop, ask for it in another:
              curl -X PUT {settings.Url(1)}/prices/tea/2.50
              curl {settings.Url(2)}/prices/tea
            Begin a sale in all of them:
              curl -X PUT {settings.Url(3)}/switches/sale/on
              curl {settings.Url(1)}/prices/tea
            Take a shop away, and go on in the others:
              {(OperatingSystem.IsWindows() ? "Stop-Process" : "kill -9")} {shops[0].Id}
              curl -X PUT {settings.Url(2)}/prices/tea/3.00
            Ctrl-C ends them all; what they know stays in {settings.DataPath ?? Path.GetFullPath("kvorum-data")}.
            """);
    }

    private static async Task TellEndAsync(ShopSettings settings, Process shop, int number, Task asked)
    {
        await shop.WaitForExitAsync();
        if (!asked.IsCompleted)
        {
            Console.WriteLine(
                $"shop-{number} has ended. To have it back:{Environment.NewLine}"
                + $"  dotnet run --project samples/ShopConfig -- {string.Join(' ', settings.ArgumentsOf(number))}");
        }
    }

    private static async Task StopAsync(Process[] shops)
    {
        foreach (var shop in shops)
        {
            shop.StandardInput.Close(); // It hears that its parent ends, and stops.
        }

        var all = Task.WhenAll(shops.Select(shop => shop.WaitForExitAsync()));
        await all.WaitAsync(StopMax).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!all.IsCompleted)
        {
            foreach (var shop in shops)
            {
                shop.Kill();
            }
        }

        await all;
        foreach (var shop in shops)
        {
            shop.Dispose();
        }
    }

    private static PosixSignalRegistration OnSignal(PosixSignal signal, TaskCompletionSource asked) =>
        PosixSignalRegistration.Create(signal, context =>
        {
            context.Cancel = true; // The shops end first.
            asked.TrySetResult();
        });
}
