namespace Kvorum.Deploy.Tests.Machines;

/// <summary>One emulated machine of a site. Commands run as root, in root's home.</summary>
internal sealed class Machine(Site site, int number, int memoryMiB, int cpus, string cpuModel)
{
    private const string BootId = "cat /proc/sys/kernel/random/boot_id";

    public int Number => number;

    public string Address => $"10.77.0.{number}";

    public async Task BootAsync()
    {
        await site.RunAsync($"machine.sh boot {number} {memoryMiB} {cpus} {cpuModel}");
        await UntilAsync("true");
    }

    public async Task RebootAsync()
    {
        var before = await RunAsync(BootId);
        await site.TryRunAsync(Remote("systemctl reboot")); // The connection may end before the command does.
        await UntilAsync($"[[ $({BootId}) != {before} ]]");
    }

    /// <summary>Kills the emulator, which loses what the machine has not written to its disk.</summary>
    public Task CutPowerAsync() => site.RunAsync($"machine.sh cut {number}");

    public Task ForwardAsync(IEnumerable<int> ports) =>
        site.RunAsync($"machine.sh forward {number} {string.Join(' ', ports)}");

    public Task<string> RunAsync(string lines) => site.RunAsync(Remote(lines));

    public Task<string> UntilAsync(string lines) => site.UntilAsync(Remote(lines));

    /// <summary>Runs lines of the manual, and compares their output with their comments.</summary>
    public Task FollowAsync(params string[] lines) => GuidePage.RunAsync(site.Sandbox, lines, Remote);

    /// <summary>Its last lines, or those of the console if the machine does not respond.</summary>
    public async Task<string> ReadJournalAsync() => (await site.TryRunAsync(
        $"timeout 60 {Remote("journalctl --lines 40")} || tail -n 40 ../m{number}.{{log,console}}")).Output;

    private string Remote(string lines) => $"machine.sh run {number} {Site.Quote(lines)}";
}
