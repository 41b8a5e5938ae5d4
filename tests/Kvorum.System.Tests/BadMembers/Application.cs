using Kvorum.Client;
using Kvorum.SystemTests.Procedures;

namespace Kvorum.SystemTests.BadMembers;

/// <summary>
/// One kind of client with all three endpoints. Each operation has a new client, which knows nothing of the bad member.
/// </summary>
internal abstract class Application : IDisposable
{
    public static readonly TimeSpan LockTtl = TimeSpan.FromSeconds(15);

    private readonly List<IDisposable> _open = [];

    public abstract string Name { get; }

    public abstract Task PutAsync(string key, string value);

    public abstract Task<string?> GetAsync(string key, bool isLocal);

    /// <returns>Whether the watch has reported a value. It throws if the watch has failed.</returns>
    public abstract Func<string, bool> Watch(string key);

    /// <returns>Whether the holder still believes that it has the lock.</returns>
    public abstract Task<Func<bool>> LockAsync(string name);

    public void Dispose() => _open.ForEach(one => one.Dispose());

    protected T Keep<T>(T open)
        where T : IDisposable
    {
        _open.Add(open);
        return open;
    }
}

internal sealed class LibraryApplication(Trio trio) : Application
{
    public override string Name => "library";

    public override Task PutAsync(string key, string value) => Connect().PutAsync(key, value);

    public override async Task<string?> GetAsync(string key, bool isLocal)
    {
        var consistency = isLocal ? ReadConsistency.Local : ReadConsistency.Linearizable;
        return (await Connect().GetAsync(key, new ReadOptions { Consistency = consistency }))?.Text;
    }

    public override Func<string, bool> Watch(string key)
    {
        string? last = null;
        var watcher = Connect().Watch(KeyRange.Of(key));
        var following = Task.Run(async () =>
        {
            await foreach (var batch in watcher)
            {
                Volatile.Write(ref last, batch.Changes[^1].Current.Text);
            }
        });
        return value =>
        {
            Assert.False(following.IsCompleted, $"The watch of {key} has ended: {following.Exception}");
            return Volatile.Read(ref last) == value;
        };
    }

    public override async Task<Func<bool>> LockAsync(string name)
    {
        var held = await new DistributedLock(Connect(), name, LockTtl).AcquireAsync().WaitAsync(Wait.Usual);
        return () => !held.Lost.IsCancellationRequested;
    }

    private KvorumClient Connect() => Keep(trio.Connect(trio.Urls));
}

/// <summary><c>kvorum</c> or <c>etcdctl</c>.</summary>
internal sealed class CommandApplication(Trio trio, bool isEtcdctl) : Application
{
    private readonly string _program = isEtcdctl ? Tool.OfEtcd35("etcdctl") : KvorumProcess.Binary;

    private readonly string[] _connection =
    [
        $"--endpoints={string.Join(',', trio.Urls)}", .. trio.Deployment.Credentials.CommandFlags(),
        .. isEtcdctl ? ["--command-timeout=20s", "--dial-timeout=20s"] : (string[])["--timeout=20s"],
    ];

    public override string Name => Path.GetFileName(_program);

    public override Task PutAsync(string key, string value) => RunAsync("put", key, value);

    public override async Task<string?> GetAsync(string key, bool isLocal)
    {
        var get = await RunAsync(isLocal ? ["get", key, isEtcdctl ? "--consistency=s" : "--local"] : ["get", key]);
        return get.Output.TrimEnd().Split('\n')[^1];
    }

    public override Func<string, bool> Watch(string key)
    {
        var watch = Start("watch", key);
        return value => Prints(watch, value);
    }

    public override async Task<Func<bool>> LockAsync(string name)
    {
        var holder = Start("lock", name, $"--ttl={LockTtl.TotalSeconds}{(isEtcdctl ? "" : "s")}");
        await Wait.UntilAsync($"the lock {name}", Wait.Usual, () => Prints(holder, name));
        return () => !holder.HasExited;
    }

    private static bool Prints(KvorumProcess process, string text)
    {
        Assert.False(process.HasExited, $"The command on {text} has ended: {process.Errors}");
        return process.Output.Contains(text);
    }

    private Task<KvorumProcess> RunAsync(params string[] arguments) =>
        Deployment.RunAsync(_program, [.. arguments, .. _connection]);

    private KvorumProcess Start(params string[] arguments) =>
        Keep(KvorumProcess.Start(_program, [.. arguments, .. _connection], new Dictionary<string, string>()));
}
