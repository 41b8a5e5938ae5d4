using Kvorum.Server.Documents;
using Kvorum.Server.Health;

namespace Kvorum.Commands.Tests.Doctor;

/// <summary>A healthy cluster of three as 'kvorum doctor' sees it, to be made ill.</summary>
internal static class Ward
{
    public static NodeReport Node(int number) => new()
    {
        Endpoint = new Uri($"http://127.0.0.1:{2369 + (10 * number)}"),
        Name = $"n{number}",
        NodeId = $"{number:x16}",
        ClusterId = "c",
        State = number == 1 ? "Leader" : "Follower",
        IsLeader = number == 1,
        Leader = "n1",
        Term = 2,
        CommitIndex = 50_000,
        AppliedIndex = 50_000,
        StateHash = "same",
        StateHashIndex = 50_000,
        HasQuorum = true,
        MayVote = true,
        LiveBytes = 1 << 20,
        StoreBytesMax = 1L << 30,
        DiskFreeBytes = 10L << 30,
        SegmentBytes = 64 << 20,
        Version = "1.0.0",
        ClockOffset = TimeSpan.Zero,
        RoundTrip = TimeSpan.FromMilliseconds(1),
        Connected = new Dictionary<string, bool> { ["n1"] = true, ["n2"] = true, ["n3"] = true },
    };

    /// <summary>A node that does not answer, and that nobody hears.</summary>
    public static NodeReport Dead(int number) => new()
    {
        Endpoint = Node(number).Endpoint,
        Name = $"n{number}",
        NodeId = $"{number:x16}",
        Problem = "Connection refused",
    };

    public static MemberReport Member(int number, string kind = "voter", string host = "127.0.0.1") => new(
        $"n{number}", $"{number:x16}", kind, IsLeader: number == 1, $"http://{host}:{2370 + (10 * number)}", [],
        IsConnected: true, MayVote: true, EntriesBehind: 0, Replaces: null);

    /// <summary>Looked at twice, with the same result.</summary>
    public static Checkup Checkup(params NodeReport[] nodes)
    {
        string[] silent = [.. nodes.Where(node => node.Problem is not null).Select(node => node.Name)];
        return new Checkup(
            [.. nodes
                .Select(node => node with
                {
                    Connected = node.Connected.ToDictionary(
                        peer => peer.Key, peer => peer.Value && !silent.Contains(peer.Key)),
                })
                .Select(node => new NodeCheckup(node, node))],
            Members([.. nodes.Select((_, i) => Member(i + 1))]),
            Seconds: 2);
    }

    public static MembersReport Members(params MemberReport[] members)
    {
        var voters = members.Count(member => member.Kind is "voter" or "leaving");
        return new MembersReport("c", "n1", "n1", Term: 2, (voters / 2) + 1, (voters - 1) / 2, members);
    }
}
