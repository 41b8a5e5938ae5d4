using Kvorum.Raft;

namespace Kvorum.Simulator;

/// <summary>
/// Checks invariant V5: a joining learner must be promoted to voter if it keeps lagging the leader by less than half an
/// election timeout, even while writes continue (thesis §4.2.1).
/// </summary>
internal sealed class LearnerPromotion(SimSettings settings) : WorldObserver
{
    /// <summary>
    /// For each pair of leader and learner, a list of the leader's last log index at every tick. The list covers the
    /// period during which the learner has kept up without interruption.
    /// </summary>
    private readonly Dictionary<(int Leader, NodeId Learner), (Term Term, List<LogIndex> Ends)> _streaks = [];

    /// <summary>
    /// The ticks within which the learner must be promoted. They allow for the catch-up round in progress, plus the
    /// <c>PromotionRounds</c> that the leader requires.
    /// </summary>
    private int TicksMax => (RaftNode.PromotionRounds + 1) * (settings.ElectionTicks + settings.HeartbeatTicks);

    public override void Stepped(int node, RaftNode raft, Input input, Effects effects)
    {
        if (input is not Tick || raft.Lead is not { } lead)
        {
            return;
        }

        var canChange = !raft.IsChanging && raft.CommitIndex >= lead.TermStart && lead.Transferee is null;
        for (var i = 0; i < lead.Peers.Length; i++)
        {
            var peer = lead.Peers[i];
            if (canChange && !peer.Peer.IsVoter && raft.Membership.Find(peer.Node) is { JoinsByItself: true }
                && raft.Peers[i] is { IsActive: true, MayVote: true })
            {
                Check(node, raft, peer);
            }
            else
            {
                _streaks.Remove((node, peer.Node));
            }
        }
    }

    private void Check(int node, RaftNode raft, PeerProgress learner)
    {
        if (!_streaks.TryGetValue((node, learner.Node), out var streak) || streak.Term != raft.Term)
        {
            streak = (raft.Term, []);
            _streaks[(node, learner.Node)] = streak;
        }

        var ends = streak.Ends;
        var lagTicksMax = settings.ElectionTicks / 2;
        ends.Add(raft.LastEntry.Index);
        if (ends.Count > lagTicksMax && learner.Match < ends[^(lagTicksMax + 1)])
        {
            ends.Clear();
        }
        else if (ends.Count > TicksMax)
        {
            Report("V5", $"Node {node} does not promote node {learner.Node}, which kept up for {TicksMax} ticks.");
        }
    }
}
