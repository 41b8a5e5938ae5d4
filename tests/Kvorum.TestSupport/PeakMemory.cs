namespace Kvorum.TestSupport;

/// <summary>The largest resident set of a process, in bytes, as Linux reports it.</summary>
public static class PeakMemory
{
    /// <summary>0 once the process has ended.</summary>
    public static long Of(int pid)
    {
        try
        {
            return File.ReadLines($"/proc/{pid}/status")
                .Where(line => line.StartsWith("VmHWM:", StringComparison.Ordinal))
                .Sum(line => long.Parse(line.AsSpan()["VmHWM:".Length..^"kB".Length], provider: null) << 10);
        }
        catch (IOException)
        {
            return 0;
        }
    }
}
