using System.Collections.Immutable;
using Kvorum.Server.Settings;

namespace Kvorum.SystemTests.Identity;

/// <summary>
/// One state of the identity model: three machines, their network and a backup. <see cref="Operator"/> applies steps to
/// it, through <see cref="Starts"/>, <see cref="Handshakes"/> and <see cref="Probes"/>, which call the product's own
/// decisions. Those three imitate the product's start, handshake and monitor around these decisions, and
/// <see cref="Consensus"/> stands in for Raft. <see cref="ModelReplayTests"/> compares the model with real processes.
/// </summary>
internal sealed class World(ModelSetup setup)
{
    public static readonly int[] All = [0, 1, 2];

    private static readonly ClusterMember[] Addresses =
        [.. All.Select(i => new ClusterMember($"n{i}", new Uri($"http://n{i}:2380")))];

    private static readonly ServerOptions Defaults = new()
    {
        Name = "",
        DataPath = "",
        ListenClientUrls = [],
        AdvertiseClientUrls = [],
        ListenPeerUrls = [],
        InitialCluster = [],
    };

    public ModelSetup Setup => setup;

    public Machine[] Machines { get; private set; } =
    [
        .. All.Select(i => new Machine(setup.IsGrown ? Listing.OnlyItself : Listing.AllMembers)
        {
            LastRandom = 1000 * ((ulong)i + 1),
        }),
    ];

    /// <summary>The machine that a partition separates from the two others.</summary>
    public int? Isolated { get; set; }

    public ModelDisk? Backup { get; set; }

    /// <summary>Restores with the same name and members get the same cluster id.</summary>
    public string RestoreName { get; set; } = "first";

    public ImmutableList<(ulong History, char Write)> Acknowledged { get; set; } = [];

    public ImmutableList<ModelStep> Trace { get; set; } = [];

    public Violation? Violation { get; private set; }

    public char NextWrite => (char)('a' + Acknowledged.Count);

    public IEnumerable<int> Running => setup.Order.Where(Runs);

    public string Key => $"{Isolated} {string.Concat(Acknowledged)} {Violation?.Fault} "
        + string.Concat(Machines.Select(machine => machine.Key));

    public static int IndexOf(string name) => name[1] - '0';

    public static Uri UrlOf(int machine) => Addresses[machine].PeerUrl;

    public static ServerMember MemberAt(int machine, ulong id) => new(Addresses[machine].Name, id, UrlOf(machine));

    public static ServerOptions OptionsOf(int machine, Listing listing) => Defaults with
    {
        Name = Addresses[machine].Name,
        InitialCluster = listing is Listing.AllMembers ? Addresses : [Addresses[machine]],
        JoinUrls = listing is Listing.Join ? [.. All.Where(other => other != machine).Select(UrlOf)] : [],
    };

    public ServerOptions Options(int machine) => OptionsOf(machine, Machines[machine].Listing) with
    {
        ForcesNewCluster = Machines[machine].Forces,
        IgnoresRunningCluster = Machines[machine].IgnoresRunningCluster,
    };

    public World Copy()
    {
        var copy = (World)MemberwiseClone();
        copy.Machines = [.. Machines];
        return copy;
    }

    public ModelDisk Disk(int machine) => Machines[machine].Disk!;

    public ModelProcess Process(int machine) => Machines[machine].Process!;

    public void Set(int machine, ModelDisk? disk) => Machines[machine] = Machines[machine] with { Disk = disk };

    public void Set(int machine, ModelProcess? process) =>
        Machines[machine] = Machines[machine] with { Process = process };

    public ulong NextRandom(int machine)
    {
        Machines[machine] = Machines[machine] with { LastRandom = Machines[machine].LastRandom + 1 };
        return Machines[machine].LastRandom;
    }

    public bool Runs(int machine) => Machines[machine].Process is not null;

    public bool Serves(int machine) =>
        Machines[machine].Process is { Leader: not null, IsSuspended: false, PausedFor: [], IsCalled: false };

    public bool Reaches(int from, int to) => from != to && Runs(to) && Isolated != from && Isolated != to;

    public bool AreLinked(int one, int other) => (Process(one).Links & (1 << other)) != 0;

    public ulong[] SplitClusters(int machine) => setup.IsOld(machine)
        ? [.. Process(machine).SplitClustersAtStart, .. Disk(machine).SplitClusters]
        : Disk(machine).SplitClusters;

    public void Disconnect(int machine)
    {
        foreach (var one in Running)
        {
            Set(one, Process(one) with { Links = one == machine ? 0 : Process(one).Links & ~(1 << machine) });
        }

        this.DeposeLeaders();
    }

    public void Exit(int machine)
    {
        Disconnect(machine);
        Set(machine, process: null);
    }

    /// <summary>Keeps the first violation, with the state in which it happened.</summary>
    public void Violate(Fault fault, int machine, int other) => Violation ??= new(fault, machine, other, Copy());
}
