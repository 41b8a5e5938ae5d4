using System.Diagnostics;

namespace Kvorum.TestSupport;

/// <summary>A semaphore across processes, made of exclusively opened files. A process's death frees its own.</summary>
public sealed class ClusterSlots(string folder, int count, TimeSpan waitMax)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>Blocks until a slot is free.</summary>
    /// <exception cref="TimeoutException">None became free.</exception>
    public IDisposable Take()
    {
        Directory.CreateDirectory(folder);

        // Without the queue, a class would take its slot back for each test before a waiter noticed.
        using var queue = OpenAny(["queue"]);
        return OpenAny([.. Enumerable.Range(1, count).Select(number => $"{number}")]);
    }

    private FileStream OpenAny(string[] names)
    {
        var (clock, failure) = (Stopwatch.StartNew(), default(IOException));
        do
        {
            foreach (var name in names)
            {
                try
                {
                    return new(Path.Combine(folder, name), FileMode.OpenOrCreate, FileAccess.Write, FileShare.None);
                }
                catch (IOException e) when (File.Exists(Path.Combine(folder, name)))
                {
                    failure = e;
                }
            }

            // Unlike a sleep, waiting for a task makes the thread pool replace this thread at once.
            _ = new TaskCompletionSource().Task.Wait(PollInterval, TestContext.Current.CancellationToken);
        }
        while (clock.Elapsed < waitMax);
        throw new TimeoutException($"Other tests held all {count} cluster slots in {folder} for {waitMax}.", failure);
    }
}
