using System.Diagnostics;

namespace ShopGateway;

/// <summary>Runs the instances as child processes. It stands in for Compose, Kubernetes or systemd.</summary>
internal sealed class Instances(string cluster) : IDisposable
{
    private readonly Dictionary<int, Process> _running = [];

    /// <summary>Whether an instance has ended although nobody has stopped it.</summary>
    public bool HasFailure
    {
        get
        {
            lock (_running)
            {
                return _running.Values.Any(process => process.HasExited);
            }
        }
    }

    /// <summary>Starts an instance, unless it is running.</summary>
    public string Start(int number)
    {
        var program = Path.Combine(AppContext.BaseDirectory, "ShopGateway");
        var start = new ProcessStartInfo(program, ["--instance", $"{number}", "--cluster", cluster])
        {
            RedirectStandardInput = true,
        };
        lock (_running)
        {
            if (_running.GetValueOrDefault(number) is not { HasExited: false } process)
            {
                process = Process.Start(start) ?? throw new InvalidOperationException($"'{program}' did not start.");
                _running[number] = process;
            }

            return $"instance {number} is process {process.Id}\n";
        }
    }

    /// <summary>Stops an instance gracefully, as SIGTERM would.</summary>
    public async Task<string> StopAsync(int number)
    {
        Process? process;
        lock (_running)
        {
            _running.Remove(number, out process);
        }

        if (process is null)
        {
            return $"instance {number} is not running\n";
        }

        using (process)
        {
            process.StandardInput.Close();
            await process.WaitForExitAsync();
        }

        return $"instance {number} has stopped\n";
    }

    /// <summary>Stops all instances, while the node still runs and they can withdraw.</summary>
    public void Dispose() => Task.WaitAll([.. _running.Keys.ToList().Select(StopAsync)]);
}
