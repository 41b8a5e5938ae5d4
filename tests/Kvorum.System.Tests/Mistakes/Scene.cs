using Kvorum.SystemTests.Procedures;

namespace Kvorum.SystemTests.Mistakes;

/// <summary>A command or a start that the operator should not have made.</summary>
/// <param name="ExitCode">Null while it runs.</param>
internal sealed record Attempt(string Name, Func<int?> ExitCode, Func<string> Text);

/// <summary>A backup file, and the <see cref="Workload.Position"/> up to which it is complete.</summary>
internal sealed record Backup(string File, int Position);

/// <summary>The three nodes of a <see cref="Mistake"/>, and the steps from which rows are made.</summary>
internal sealed class Scene(Deployment deployment)
{
    private int _hiddenPorts;
    private bool _holdsWrites;

    public Deployment Deployment => deployment;

    public Workload Workload => deployment.Workload;

    public Member[] All { get; private set; } = [];

    public Member N1 => All[0];

    public Member N2 => All[1];

    public Member N3 => All[2];

    /// <summary>The machine that the row has added last.</summary>
    public Member Extra { get; private set; } = null!; // A row adds it before it reads this.

    /// <summary>The backup that the row has taken last.</summary>
    public Backup Backup { get; private set; } = null!; // Likewise.

    public List<Attempt> Attempts { get; } = [];

    public string At(string name) => deployment.At(name);

    /// <summary>Starts the nodes.</summary>
    /// <param name="configure">Changes the settings of each node.</param>
    public async Task BeginAsync(Action<Scene, Member>? configure) =>
        All = await deployment.StartAsync(member => configure?.Invoke(this, member));

    /// <summary>Runs a command as root against the running nodes; it must succeed.</summary>
    public Task<KvorumProcess> RunAsync(params string[] arguments) => deployment.KvorumAsync(arguments);

    /// <summary>Likewise for the command that is the mistake.</summary>
    public Task TryAsync(params string[] arguments) => TryOfflineAsync(deployment.AsRoot(arguments));

    public async Task TryOfflineAsync(params string[] arguments)
    {
        using var process = KvorumProcess.Start(arguments);
        var code = await process.WaitForExitAsync(2 * Wait.Usual);
        Attempts.Add(new(string.Join(' ', arguments.Take(2)), () => code, () => $"{process.Output}\n{process.Errors}"));
    }

    /// <summary>Makes the start that is the mistake.</summary>
    public void TryStart(Member member, params string[] once)
    {
        member.Start(once);
        Observe(member);
    }

    /// <summary>The row's refusal or warning must come from these running nodes.</summary>
    public void Observe(params Member[] members)
    {
        foreach (var member in members)
        {
            // Unlike HasExited, this also waits for the end of the log.
            var exit = member.Process.WaitForExitAsync(Timeout.InfiniteTimeSpan);
            Attempts.Add(new(member.Name, () => exit.IsCompletedSuccessfully ? exit.Result : null, () => member.Log));
        }
    }

    public Member AddMachine() => Extra = deployment.NewMember();

    /// <summary>A machine of another cluster, at an address that the application does not know.</summary>
    public Member AddOutsider() =>
        Extra = deployment.NewMember(deployment.HiddenPort(_hiddenPorts++), isOutsider: true);

    /// <summary>Keeps the application away from a node that is about to serve other data.</summary>
    public void Hide(Member member) => member.ClientPort = deployment.HiddenPort(_hiddenPorts++);

    /// <summary>Pauses the application's writes until the mistake has been corrected.</summary>
    public async Task HoldWritesAsync()
    {
        await Workload.PauseAsync();
        _holdsWrites = true;
        await deployment.ServingAsync();
    }

    public void ReleaseWrites()
    {
        if (_holdsWrites)
        {
            Workload.Resume();
        }
    }

    /// <summary>Waits until a node takes a write, also if it is a cluster of its own.</summary>
    public Task WriteOnAsync(Member member) => RunAsync("put", "ready", "yes", $"--endpoints={member.ClientUrl}");

    public async Task<Backup> SaveAsync(string name = "backup.db", bool isLocal = false)
    {
        var position = Workload.Position;
        await RunAsync(["snapshot", "save", At(name), .. isLocal ? ["--local"] : (string[])[]]);
        return Backup = new Backup(At(name), position);
    }

    /// <summary>The first steps of a restore: takes a backup, and stops the cluster after further writes.</summary>
    public async Task SaveAndStopAsync()
    {
        await SaveAsync();
        await Workload.ProgressAsync();
        await deployment.StopAllAsync();
        Workload.AllowLossSince(Backup.Position);
    }

    /// <summary>Restores the last backup in place of the members' data, and starts them.</summary>
    public async Task RestoreAsync(params Member[] members)
    {
        await members.StopAsync();
        foreach (var member in members)
        {
            await member.RestoreAsync(Backup.File);
        }

        members.Start();
    }

    /// <summary>The correct recovery after n2 and n3 have failed: n1 becomes a cluster of one.</summary>
    public async Task ForceN1Async()
    {
        var position = Workload.Position;
        await deployment.ServingAsync();
        Array.ForEach([N2, N3], member => member.Process.Kill());
        await N1.StopAsync();
        Workload.AllowLossSince(position);
        N1.Start("--force-new-cluster");
        await deployment.ServingAsync();
    }

    /// <summary>The recovery that <c>doctor</c> advises once n2 and n3 have lost their data.</summary>
    public async Task RebuildFromN1Async()
    {
        await All.StopAsync();
        Workload.AllowLossSince(Workload.Position + 1);
        N1.Start("--force-new-cluster");
        await deployment.ServingAsync();
        await RejoinAsync(N2);
        await RejoinAsync(N3);
    }

    /// <summary>Returns a member that has become a cluster of its own to the one that lists it.</summary>
    public async Task ReturnAsync(Member member)
    {
        await member.StopAsync();
        Directory.Move(member.DataDir, $"{member.DataDir}.former");
        (member.Omitted, member.ClientPort) = ([], null);
        member.Start("--initial-cluster-state=existing");
    }

    /// <summary>Saves what members have taken as clusters of their own, and adds them to the remaining one.</summary>
    public async Task MergeAsync(params Member[] members)
    {
        foreach (var member in members)
        {
            await RunAsync("snapshot", "save", At($"{member.Name}.db"), $"--endpoints={member.ClientUrl}");
            await member.StopAsync();
            Directory.Move(member.DataDir, $"{member.DataDir}.former");
        }

        foreach (var member in members)
        {
            await RejoinAsync(member);
        }
    }

    /// <summary>Deletes a machine's data and adds it to the running cluster as a new member.</summary>
    public async Task RejoinAsync(Member member)
    {
        await member.WipeAsync();
        member.ClientPort = null;
        Membership.Join(deployment, member);
        await deployment.ServingAsync();
    }
}
