using Kvorum.Node;
using Kvorum.Server.Cluster;
using Kvorum.Server.Peers;

namespace Kvorum.SystemTests.Identity;

/// <summary>One round of <see cref="IdentityMonitor"/>, decided by <see cref="IdentityRule"/>.</summary>
internal static class Probes
{
    public static ILookup<IdentityVerdict, Respondent> Ask(
        this World world, int node, OwnIdentity own, IEnumerable<Contact> contacts)
    {
        Respondent[] all =
        [
            .. contacts.DistinctBy(contact => contact.Name).Where(one => world.Reaches(node, World.IndexOf(one.Name)))
                .Select(contact => RespondentAt(world, own, contact)),
        ];
        return all.ToLookup(other => IdentityRule.Decide(own, other, all));
    }

    public static void Probe(this World world, int node, List<Refusal> refusals)
    {
        var disk = world.Disk(node);
        var process = world.Process(node);
        var own = Own(world, node);
        Contact[] contacts = [.. process.PausedFor, .. ContactsFrom(world, node, refusals)];
        var verdicts = world.Ask(node, own, IdentityRule.ContactsOf(own, world.Options(node), disk.Note, contacts));
        if (verdicts[IdentityVerdict.YieldToSuccessor].FirstOrDefault() is { } successor)
        {
            world.CheckReplacement(node, World.IndexOf(successor.Name));
            world.Set(node, disk with { IsReplaced = true });
            world.Exit(node);
            return;
        }

        // The first case is that of RemovalDetector: most other members say that this node is not one of them.
        var denials = refusals.Count(one => one.From == node && one.Verdict is PeerVerdict.NotAMember);
        if ((2 * denials > own.Members.Count - 1 && process.Links == 0)
            || (world.Setup.IsOld(node) && verdicts.Contains(IdentityVerdict.WaitForMembers)))
        {
            world.CheckStop(node, node);
            world.Exit(node);
            return;
        }

        ulong[] splits =
        [
            .. verdicts[IdentityVerdict.Report].Where(other => other.Contact.Claim?.Cluster == other.Cluster)
                .Select(other => other.Cluster).Except(world.SplitClusters(node)),
        ];
        world.Set(node, splits is [] ? disk : disk with { SplitClusters = [.. disk.SplitClusters, .. splits] });
        var larger = verdicts[IdentityVerdict.Pause].FirstOrDefault();
        if (larger is not null)
        {
            world.CheckStop(node, World.IndexOf(larger.Name));
        }

        world.Set(node, process with
        {
            IsSuspended = false,
            HasWorked = process.HasWorked || own.HasLeader,
            PausedFor = larger is null ? []
                : own.IsPaused ? process.PausedFor
                : [.. Contact.Of(ContactReason.Caller, larger.Members!)],
            IsCalled = own.MayPause && disk.Writes is "" && !world.Setup.IsOld(node)
                && refusals.Any(one => one.To == node && IsMembersCall(world, one)),
            Reports = verdicts.Any(group => group.Key is not IdentityVerdict.Serve)
                || contacts.Any(contact => contact.Reason is ContactReason.ForeignDirectory)
                || refusals.Any(one => one.To == node
                    && (one.Verdict is PeerVerdict.OtherCluster || IsStrangersCall(world, one))),
        });
    }

    private static bool IsStrangersCall(World world, Refusal refusal) => refusal.IsByListener
        && !world.Setup.IsOld(refusal.To) && Contact.ReasonFor(refusal.Verdict) is not null
        && world.Disk(refusal.To).Membership.Members.Count == 1;

    /// <summary>Whether <see cref="IdentityExchange.CallingMember"/> would name the dialler.</summary>
    private static bool IsMembersCall(World world, Refusal refusal) =>
        !world.Setup.IsOld(refusal.From) && world.Runs(refusal.From) && (IsStrangersCall(world, refusal)
            || (refusal is { Verdict: PeerVerdict.OtherCluster, Dialled.Node: var id }
                && id == world.Disk(refusal.To).Note.Node
                && HelloRule.RecordOf(world.Disk(refusal.From).Identity, id).Incarnation != 0));

    /// <summary>The contacts that <see cref="IdentityExchange"/> collects.</summary>
    private static IEnumerable<Contact> ContactsFrom(World world, int node, List<Refusal> refusals)
    {
        foreach (var refusal in refusals)
        {
            var reason = refusal.Verdict is PeerVerdict.OtherCluster ? ContactReason.Member
                : world.Setup.IsOld(node) ? null
                : Contact.ReasonFor(refusal.Verdict);
            if (refusal.From == node && reason is not null)
            {
                yield return Contact.Of(reason.Value, [refusal.Dialled]).Single() with { Claim = refusal.Claim };
            }
            else if (refusal.To == node && IsStrangersCall(world, refusal) && !world.Setup.IsOld(refusal.From))
            {
                yield return Contact.Of(ContactReason.Caller, [World.MemberAt(refusal.From, 0)]).Single();
            }
        }
    }

    private static OwnIdentity Own(World world, int node)
    {
        var disk = world.Disk(node);
        return new(IdentityPhase.Running, disk.Note.ClusterId, disk.Note.Node, World.UrlOf(node))
        {
            Process = LineOf(world, node),
            HasLeader = world.Process(node).Leader is not null,
            Members = disk.Members,
            Voters = [.. disk.Membership.Members.Select(member => member.Node.Value)],
            IsUnused = disk is { Note.Snapshot: not null, History: 0, Membership.Members.Count: > 1 },
            IgnoresRunningCluster = world.Machines[node].IgnoresRunningCluster,
            IsFounder = disk.Note.IsFounder(),
            IsPaused = world.Process(node).PausedFor.Length > 0,
        };
    }

    private static ProcessLine LineOf(World world, int node) =>
        new((ulong)node + 1, world.Process(node).HasWorked, world.SplitClusters(node));

    private static Respondent RespondentAt(World world, OwnIdentity own, Contact contact)
    {
        var node = World.IndexOf(contact.Name);
        var disk = world.Disk(node);
        var other = new Respondent(
            contact, disk.Note.ClusterId, disk.Note.Node, disk.Identity.Incarnation, LineOf(world, node));
        return world.Serves(node) && IdentityRule.NeedsLeaderOf(own, other)
            ? other with { Members = disk.Members }
            : other;
    }
}
