namespace Kvorum.Commands.Serve;

/// <summary>Ends this process when its parent exits, for any reason.</summary>
/// <remarks>
/// It waits for the end of stdin. The parent holds the other end of that pipe, which the kernel closes even after kill
/// -9. PR_SET_PDEATHSIG is unsuitable because it fires when the parent's <i>thread</i> exits, and a thread pool thread
/// may exit long before its process.
/// </remarks>
internal static class ParentProcessMonitor
{
    /// <param name="onParentGone">Requests a graceful stop. It is called once, on a dedicated thread.</param>
    /// <param name="stopMax">The time after which the process exits even if it has not stopped gracefully.</param>
    public static void Start(Action onParentGone, TimeSpan stopMax)
    {
        var thread = new Thread(() =>
        {
            using var input = Console.OpenStandardInput();
            Span<byte> ignored = stackalloc byte[64];
            while (input.Read(ignored) > 0)
            {
                // Discard all input, and wait for end-of-file.
            }

            onParentGone();
            Thread.Sleep(stopMax);
            Environment.Exit(ExitCode.Failed);
        })
        {
            IsBackground = true,
            Name = "parent watch",
        };
        thread.Start();
    }
}
