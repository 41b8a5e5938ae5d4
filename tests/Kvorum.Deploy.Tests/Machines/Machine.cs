namespace Kvorum.Deploy.Tests.Machines;

/// <summary>One emulated machine of a site. Commands run as root, in root's home.</summary>
internal sealed class Machine(Site site, int number, int memoryMiB, int cpus)
{
    public int Number => number;

    public async Task BootAsync()
    {
        await site.RunAsync($"machine.sh boot {number} {memoryMiB} {cpus}");
        await UntilAsync("true");
    }

    public Task ForwardAsync(IEnumerable<int> ports) =>
        site.RunAsync($"machine.sh forward {number} {string.Join(' ', ports)}");

    public Task<string> RunAsync(string lines) => site.RunAsync(Remote(lines));

    public Task<string> UntilAsync(string lines) => site.UntilAsync(Remote(lines));

    /// <summary>Its last lines, or those of the console if the machine does not respond.</summary>
    public async Task<string> ReadJournalAsync() => (await site.TryRunAsync(
        $"timeout 60 {Remote("journalctl --lines 40")} || tail -n 40 ../m{number}.{{log,console}}")).Output;

    private string Remote(string lines) => $"machine.sh run {number} {Site.Quote(lines)}";
}
