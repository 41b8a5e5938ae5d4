using System.Globalization;

namespace Kvorum.TestSupport;

/// <summary>
/// What a process has started, such as the nodes of 'kvorum up'. They outlive a killed parent for a moment, and write
/// to a directory that the test is about to delete. Only Linux lists them.
/// </summary>
public sealed class Descendants
{
    private const int SigKill = 9;

    /// <summary>The start time tells a process from a later one with the same id.</summary>
    private readonly (int Pid, string? Start)[] _processes;

    private Descendants(IEnumerable<int> pids) => _processes = [.. pids.Select(pid => (pid, StartOf(pid)))];

    /// <summary>Stops the parent first, so that it starts no further child. The caller then kills it.</summary>
    public static Descendants OfStopped(int parent)
    {
        if (!OperatingSystem.IsLinux())
        {
            return new([]);
        }

        _ = KvorumProcess.SendSignal(parent, KvorumProcess.SigStop);
        return new(Below(parent));
    }

    /// <summary>Returns when all have ended.</summary>
    public void Kill()
    {
        var left = Array.FindAll(_processes, one => one.Start is not null && one.Start == StartOf(one.Pid));
        Array.ForEach(left, one => _ = KvorumProcess.SendSignal(one.Pid, SigKill));
        if (!SpinWait.SpinUntil(() => left.All(one => KvorumProcess.HasEnded(one.Pid)), Wait.Usual))
        {
            throw new TimeoutException($"One of the killed processes {string.Join(", ", left)} still runs.");
        }
    }

    private static IEnumerable<int> Below(int parent) =>
        (WhileAlive(() => Directory.GetDirectories($"/proc/{parent}/task")) ?? [])
            .SelectMany(thread => (WhileAlive(() => File.ReadAllText($"{thread}/children")) ?? "")
                .Split(' ', StringSplitOptions.RemoveEmptyEntries))
            .Select(child => int.Parse(child, CultureInfo.InvariantCulture))
            .SelectMany(child => Below(child).Prepend(child));

    private static string? StartOf(int pid) =>
        WhileAlive(() => File.ReadAllText($"/proc/{pid}/stat"))?.Split(") ")[^1].Split(' ').ElementAtOrDefault(19);

    /// <returns>Null if the process or thread has ended meanwhile.</returns>
    private static T? WhileAlive<T>(Func<T> read)
        where T : class
    {
        try
        {
            return read();
        }
        catch (IOException)
        {
            return null;
        }
    }
}
