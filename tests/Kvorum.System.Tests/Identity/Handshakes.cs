using Kvorum.Node;
using Kvorum.Server.Peers;
using Kvorum.Server.Settings;

namespace Kvorum.SystemTests.Identity;

/// <summary>A dial that was refused.</summary>
/// <param name="Dialled">The member that the dialler expected.</param>
/// <param name="IsByListener">False if the dialler refused the listener's response.</param>
internal sealed record Refusal(
    int From, ServerMember Dialled, PeerVerdict Verdict, bool IsByListener, ReplacementClaim? Claim = null)
{
    public int To => World.IndexOf(Dialled.Name);
}

/// <summary>The peer handshake, decided by <see cref="HelloRule"/> and <see cref="ReplacementClaim"/>.</summary>
internal static class Handshakes
{
    /// <returns>The members that a node would dial now, and at whose address a node responds.</returns>
    public static IEnumerable<ServerMember> Unlinked(this World world, int from) => world.Disk(from).Members.Where(
        one => world.Reaches(from, World.IndexOf(one.Name)) && !world.AreLinked(from, World.IndexOf(one.Name)));

    /// <returns>Null if the two are now linked.</returns>
    public static Refusal? Dial(this World world, int from, ServerMember dialled)
    {
        var to = World.IndexOf(dialled.Name);
        var hello = Hello(world, from, to, dialled.Node);
        var verdict = Receive(world, to, from, hello);
        if (verdict is not PeerVerdict.Welcome)
        {
            var hasMet = hello.RememberedIncarnation != 0;
            var claim = verdict is PeerVerdict.OtherCluster && hasMet ? ClaimOf(world, to, hello) : null;
            if (claim is not null && !world.Process(from).HasWorked
                && !world.SplitClusters(from).Contains(claim.Cluster))
            {
                world.Set(from, world.Process(from) with { IsSuspended = true });
            }

            return new(from, dialled, verdict, IsByListener: true, claim);
        }

        verdict = Receive(world, from, to, Hello(world, to, from, hello.Node));
        if (verdict is not PeerVerdict.Welcome)
        {
            return new(from, dialled, verdict, IsByListener: false);
        }

        world.Set(from, world.Process(from) with { Links = world.Process(from).Links | (1 << to) });
        world.Set(to, world.Process(to) with { Links = world.Process(to).Links | (1 << from) });
        return null;
    }

    public static void Remember(this World world, int node, int peer)
    {
        var disk = world.Disk(node);
        var other = world.Disk(peer).Identity;
        var member = disk.Membership.Find(other.Node);
        var before = HelloRule.RecordOf(disk.Identity, other.Node.Value);
        var after = HelloRule.RecordAfter(before, member, other.Incarnation);
        if (after != before && member is not null)
        {
            var identity = disk.Identity with { Peers = [.. disk.Identity.Peers.Except([before]), after] };
            world.Set(node, disk with { Identity = identity });
        }
    }

    private static PeerHello Hello(World world, int from, int to, ulong expected)
    {
        var identity = world.Disk(from).Identity;
        var remembered = HelloRule.RecordOf(identity, expected).Incarnation;
        var (incarnation, entries) = world.Process(from).Acknowledged[to];
        return new(identity.ClusterId, identity.Node.Value, expected, identity.Incarnation, remembered)
        {
            Promise = incarnation == remembered ? new(1, 1, (ulong)entries) : default,
        };
    }

    private static PeerVerdict Receive(World world, int node, int peer, PeerHello hello)
    {
        var disk = world.Disk(node);
        var process = world.Process(node);
        var rule = new HelloRule(disk.Identity, disk.Membership, [.. disk.Members.Select(member => member.Node)])
        {
            HasLeader = process.Leader is not null,
            HasHistory = disk.History != 0,
            Found = (1, (ulong)process.EntriesAtStart),
        };
        var sent = world.Setup.IsOld(peer) ? [] : HelloRule.IncarnationsIn(world.Disk(peer).Identity);
        return rule.Decide(hello, isFirst: (process.HellosFrom & (1 << peer)) == 0) switch
        {
            HelloVerdict.WrongCluster => PeerVerdict.OtherCluster,
            HelloVerdict.WrongRecipient => PeerVerdict.MeantForAnotherNode,
            _ when !world.Setup.IsOld(node) && rule.IsForeign(hello, sent) => PeerVerdict.Foreign,
            HelloVerdict.NotAMember => PeerVerdict.NotAMember,
            var verdict => Obey(world, node, peer, verdict),
        };
    }

    private static PeerVerdict Obey(World world, int node, int peer, HelloVerdict verdict)
    {
        world.Set(node, world.Process(node) with { HellosFrom = world.Process(node).HellosFrom | (1 << peer) });
        if (verdict is not HelloVerdict.BrokenPromise)
        {
            world.Remember(node, peer);
        }

        if (verdict is HelloVerdict.Admit)
        {
            return PeerVerdict.Welcome;
        }

        var disk = world.Disk(node);
        var identity = disk.Identity with { MayVote = false };
        if (verdict is HelloVerdict.PeerLags)
        {
            world.Set(node, disk with { Identity = identity });
            return PeerVerdict.Welcome;
        }

        if (disk.History != world.Disk(peer).History && world.IsInIntactMajority(node))
        {
            world.Violate(Fault.MajorityLostVote, node, peer);
        }

        world.Set(node, disk with { Identity = identity with { Incarnation = world.NextRandom(node) } });
        world.Disconnect(node);
        return PeerVerdict.RefusedByNode;
    }

    private static ReplacementClaim? ClaimOf(World world, int node, PeerHello caller)
    {
        var disk = world.Disk(node);
        var isWithheld = !world.Setup.IsOld(node)
            && ReplacementClaim.IsWithheld(disk.Note, world.Options(node), disk.Membership.Members.Count);
        return disk.History == 0 || isWithheld || world.SplitClusters(node).Contains(caller.ClusterId)
            ? null
            : ReplacementClaim.Of(disk.Note, World.UrlOf(node), caller.To);
    }
}
