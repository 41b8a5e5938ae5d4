using Kvorum.Client;
using Kvorum.Commands.Client;
using Kvorum.Commands.Keys;
using Kvorum.Commands.Locks;

namespace Kvorum.Commands.Shell;

/// <summary>The locks that a shell holds. They are released by 'unlock' or when the shell exits.</summary>
internal sealed class ShellLocks(ShellCluster cluster) : IAsyncDisposable
{
    private const int LocksMax = 100;

    private readonly Dictionary<string, (HeldLock Lock, CancellationTokenRegistration Warning)> _held = [];

    /// <summary>
    /// A separate client for the locks, because the shell disposes and replaces its main client when it discovers new
    /// nodes.
    /// </summary>
    private KvorumClient? _client;

    public async Task<int> LockAsync(string name, CancellationToken cancel)
    {
        // At the prompt, 'lock list' lists the locks. In a script, it takes a lock named "list".
        if (LockVerbs.IsList(name) && !Console.IsInputRedirected)
        {
            _client ??= cluster.Open();
            return await ListingCommands.LocksAsync(_client, new(""), OutputFormat.Table, cancel).ConfigureAwait(false);
        }

        if (_held.ContainsKey(name) || _held.Count == LocksMax)
        {
            throw new CommandFailedException(ExitCode.Failed, _held.ContainsKey(name)
                ? $"This shell has already locked {ByteText.Shown(name)}; 'unlock' it first."
                : $"A shell holds at most {LocksMax} locks.");
        }

        _client ??= cluster.Open();
        var wanted = new DistributedLock(_client, KeyCalls.Required(name, "NAME"))
        {
            OnWaiting = LockOptions.ReportWaiting,
        };
        var held = await wanted.AcquireAsync(cancel).ConfigureAwait(false);
        _held[name] = (held, held.Lost.Register(() => Console.Error.WriteLine(LockOptions.Lost(held).Message)));
        Console.WriteLine($"Locked {ByteText.Shown(name)} (token {held.Token}) until 'unlock' or 'quit'");
        return ExitCode.Done;
    }

    public async Task<int> UnlockAsync(string name)
    {
        if (!_held.ContainsKey(name))
        {
            throw new CommandFailedException(ExitCode.Failed, $"This shell has not locked {ByteText.Shown(name)}.");
        }

        await ReleaseAsync(name).ConfigureAwait(false);
        Console.WriteLine($"Unlocked {ByteText.Shown(name)}");
        return ExitCode.Done;
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_held.Keys.ToArray().Select(ReleaseAsync)).ConfigureAwait(false);
        _client?.Dispose();
    }

    private Task ReleaseAsync(string name)
    {
        _held.Remove(name, out var held);
        held.Warning.Dispose();
        return held.Lock.DisposeAsync().AsTask();
    }
}
