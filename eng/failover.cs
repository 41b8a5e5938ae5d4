#:project ../tests/Kvorum.TestSupport/Kvorum.TestSupport.csproj
#:project ../src/Kvorum.Cli/Kvorum.Cli.csproj
#:property RestorePackagesWithLockFile=false
#:property PublishAot=false

// How long writes are refused after kill -9 of the leader: dotnet run -c Release eng/failover.cs [kills, default 20]
//
// Three real nodes with their logs on disk. Each round kills the leader's process and tries one write on a node that is
// left until it succeeds; the killed node is then started again and must catch up before the next round.
using System.Globalization;
using Kvorum.TestSupport;

var kills = args.Length > 0 ? int.Parse(args[0], CultureInfo.InvariantCulture) : 20;
await Cluster.RunAsync(3, async cluster =>
{
    var milliseconds = new List<double>();
    for (var i = 0; i < kills; i++)
    {
        var duration = await cluster.KillLeaderAndWriteAsync($"kill-{i}", "written");
        milliseconds.Add(duration.TotalMilliseconds);
        Console.WriteLine($"kill {i + 1,3}: {duration.TotalMilliseconds,6:0} ms");
        cluster.Nodes.Single(node => !node.IsRunning).Start();
        await cluster.LeaderAsync();
        await cluster.ConvergeAsync();
    }

    milliseconds.Sort();
    Console.WriteLine($"median {milliseconds[milliseconds.Count / 2]:0} ms, max {milliseconds[^1]:0} ms, {kills} kills");
});
