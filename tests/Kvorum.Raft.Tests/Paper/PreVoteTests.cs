using static Kvorum.Raft.Tests.Replicas;

namespace Kvorum.Raft.Tests;

/// <summary>
/// Thesis §9.6 (pre-vote), §4.2.3 (a heard leader is not deposed), §6.2 (check-quorum), §3.10 (transfer).
/// </summary>
public sealed class PreVoteTests
{
    [Fact]
    public void Pre_vote_raises_nobodys_term()
    {
        var node = Started(term: 3);

        var effects = node.Step(new Receive(Messages.RequestVote(2, 9, isPreVote: true)));
        var reply = Sent<VoteReply>(effects.Send, 2);
        Assert.True(reply is { Granted: true, IsPreVote: true });
        Assert.Equal(9UL, reply.Term.Value);
        Assert.Equal(3UL, node.Term.Value);
        Assert.Null(effects.HardState);
    }

    [Fact]
    public void Pre_candidate_asks_without_writing()
    {
        var node = Started(term: 3);
        Effects effects;
        do
        {
            effects = node.Step(Tick.Instance);
        }
        while (node.Role == Role.Follower);

        Assert.Equal(WriteId.None, effects.Write);
        Assert.All(effects.Send.OfType<RequestVote>(), request => Assert.True(request is { IsPreVote: true, Term.Value: 4 }));
        Assert.Equal(2, effects.Send.Count);
    }

    [Fact]
    public void Pre_candidate_refused_by_a_majority_keeps_its_term()
    {
        var node = PreCandidate(term: 3);

        node.Step(new Receive(Messages.VoteReply(2, 3, isPreVote: true, granted: false)));
        node.Step(new Receive(Messages.VoteReply(3, 3, isPreVote: true, granted: false)));
        Assert.Equal((Role.Follower, 3UL), (node.Role, node.Term.Value));
    }

    [Fact]
    public void Refusal_with_a_newer_term_is_believed()
    {
        var node = PreCandidate(term: 3);
        node.Step(new Receive(Messages.VoteReply(2, 8, isPreVote: true, granted: false)));
        Assert.Equal((Role.Follower, 8UL), (node.Role, node.Term.Value));
    }

    [Fact]
    public void Pre_vote_needs_an_up_to_date_log()
    {
        var node = Started(term: 2, log: [1, 2]);

        var behind = node.Step(new Receive(Messages.RequestVote(2, 3, Id(1, 5), isPreVote: true)));
        Assert.False(Sent<VoteReply>(behind.Send, 2).Granted);

        var upToDate = node.Step(new Receive(Messages.RequestVote(2, 3, Id(2, 2), isPreVote: true)));
        Assert.True(Sent<VoteReply>(upToDate.Send, 2).Granted);
    }

    [Fact]
    public void A_timer_that_is_made_to_run_out_asks_by_pre_vote_and_raises_no_term()
    {
        var node = Follower(term: 3);

        var effects = node.Step(new ElectionDue());
        Assert.Equal((Role.PreCandidate, 3UL), (node.Role, node.Term.Value));
        Assert.Equal(WriteId.None, effects.Write);
        Assert.True(Sent<RequestVote>(effects.Send, 3) is { IsPreVote: true, Term.Value: 4 });

        // The others hear the leader: nothing changes.
        node.Step(new Receive(Messages.VoteReply(2, 3, isPreVote: true, granted: false)));
        node.Step(new Receive(Messages.VoteReply(3, 3, isPreVote: true, granted: false)));
        node.Step(new Receive(Messages.Heartbeat(from: 2, 3)));
        Assert.Equal((Role.Follower, 3UL, new NodeId(2)), (node.Role, node.Term.Value, node.Leader));
    }

    [Fact]
    public void A_timer_that_is_made_to_run_out_changes_nothing_where_none_runs()
    {
        var leader = SettledLeader(term: 3);
        Assert.Empty(leader.Step(new ElectionDue()).Send);
        Assert.Equal(Role.Leader, leader.Role);

        var candidate = PreCandidate(term: 3);
        candidate.Step(new Receive(Messages.VoteReply(from: 2, 4, isPreVote: true)));
        Assert.Equal(Role.Candidate, candidate.Role); // Its own vote is not on disk yet.
        Assert.Empty(candidate.Step(new ElectionDue()).Send);
        Assert.Equal((Role.Candidate, 4UL), (candidate.Role, candidate.Term.Value));
    }

    [Fact]
    public void A_node_that_skips_the_pre_vote_is_a_candidate_in_a_new_term_at_once()
    {
        var node = Follower(term: 3);

        var effects = node.Step(new ElectionDue(SkipsPreVote: true));

        Assert.Equal((Role.Candidate, 4UL), (node.Role, node.Term.Value));
        Assert.NotEqual(WriteId.None, effects.Write); // Its own vote must be durable.
        Assert.Empty(node.Step(new ElectionDue(SkipsPreVote: true)).Send);
        Assert.Equal(4UL, node.Term.Value);
    }

    [Fact]
    public void A_learner_whose_timer_is_made_to_run_out_does_not_campaign()
    {
        var node = new RaftNode(Options(4), Recovered(3) with
        {
            Membership = new Membership([new NodeId(1), new NodeId(2), new NodeId(3)], [new NodeId(4)]),
        });

        Assert.Empty(node.Step(new ElectionDue()).Send);
        Assert.Equal(Role.Follower, node.Role);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Follower_that_hears_a_leader_refuses_and_keeps_its_term(bool isPreVote)
    {
        var node = Follower(term: 3);

        var effects = node.Step(new Receive(Messages.RequestVote(3, 9, isPreVote: isPreVote)));
        Assert.False(Assert.IsType<VoteReply>(Assert.Single(isPreVote ? effects.Send : effects.SendAfterSync)).Granted);
        Assert.Equal((3UL, new NodeId(2)), (node.Term.Value, node.Leader));
    }

    [Fact]
    public void Follower_votes_again_once_the_leader_is_silent_for_an_election_timeout()
    {
        var node = Follower(term: 3);
        TickFor(node, 99);
        Assert.False(Sent<VoteReply>(node.Step(new Receive(Messages.RequestVote(3, 4, isPreVote: true))).Send, 3).Granted);
        node.Step(Tick.Instance);
        Assert.True(Sent<VoteReply>(node.Step(new Receive(Messages.RequestVote(3, 4, isPreVote: true))).Send, 3).Granted);
    }

    [Fact]
    public void Leader_refuses_votes_while_it_leads()
    {
        var node = SettledLeader();
        node.Step(new Receive(Messages.RequestVote(3, 9)));
        Assert.Equal(Role.Leader, node.Role);
    }

    [Fact]
    public void Transfer_campaign_is_not_refused_because_a_leader_is_heard()
    {
        var node = Follower(term: 3);
        var effects = node.Step(new Receive(Messages.RequestVote(3, 4, isTransfer: true)));
        Assert.True(Sent<VoteReply>(effects.SendAfterSync, 3).Granted);
    }

    [Fact]
    public void Leader_that_campaigns_is_no_leader_any_more()
    {
        var node = Follower(term: 3);
        var effects = node.Step(new Receive(Messages.RequestVote(2, 4, isPreVote: true)));
        Assert.True(Sent<VoteReply>(effects.Send, 2).Granted);
        Assert.Null(node.Leader);
    }

    [Fact]
    public void Leader_without_a_majority_for_an_election_timeout_steps_down()
    {
        var node = SettledLeader();
        TickFor(node, 99);
        Assert.Equal(Role.Leader, node.Role);

        var effects = node.Step(Tick.Instance);
        Assert.Equal(Role.Follower, node.Role);
        Assert.Contains(new QuorumLost(new Term(1)), effects.Events);
    }

    [Fact]
    public void One_peer_of_two_is_contact_enough()
    {
        var node = SettledLeader();
        for (var i = 0; i < 50; i++)
        {
            TickFor(node, 10);
            node.Step(new Receive(Messages.HeartbeatReply(3, 1)));
        }

        Assert.Equal(Role.Leader, node.Role);
    }

    [Fact]
    public void Timeout_now_starts_a_campaign_at_once_without_pre_vote()
    {
        var node = Follower(term: 3);

        var effects = node.Step(new Receive(new TimeoutNow(Group, new NodeId(2), new NodeId(1), new Term(3))));
        Assert.True(Sent<RequestVote>(effects.SendAfterSync, 2) is { IsTransfer: true, IsPreVote: false, Term.Value: 4 });
        Assert.Equal(Role.Candidate, node.Role);
    }

    [Fact]
    public void Timeout_now_of_somebody_else_is_ignored()
    {
        var node = Follower(term: 3);
        node.Step(new Receive(new TimeoutNow(Group, new NodeId(3), new NodeId(1), new Term(3))));
        Assert.Equal(Role.Follower, node.Role);
    }

    [Fact]
    public void Transfer_waits_until_the_best_peer_has_everything()
    {
        var node = SettledLeader();
        node.Step(Propose("a"));
        node.Step(new Receive(Messages.Accept(3, 1, 1)));

        Assert.DoesNotContain(node.Step(new TransferLeadership()).Send, message => message is TimeoutNow);
        Assert.Equal(ProposeResult.Refused, node.Step(Propose("b")).Proposed!.Value.Result);
        var effects = node.Step(new Receive(Messages.Accept(2, 1, 2)));
        Assert.Contains(effects.Send, message => message is TimeoutNow { To.Value: 2 });
    }

    [Theory]
    [InlineData(2)]
    [InlineData(3)]
    public void Transfer_without_a_target_goes_to_the_highest_rank(ulong best)
    {
        var node = SettledLeader();
        node.Step(new Receive(Messages.Accept(2, 1, 1)));
        node.Step(new Receive(Messages.Accept(3, 1, 1)));
        node.Step(new RankSuccessors([(new NodeId(best), 1)]));

        Assert.Single(node.Step(new TransferLeadership()).Send, sent => sent is TimeoutNow && sent.To.Value == best);
    }

    [Fact]
    public void Transfer_avoids_a_stopped_voter_whose_last_message_came_after_its_connection_was_lost()
    {
        var node = SettledLeader(nodes: 5);
        node.Step(new ConnectionLost(new NodeId(2)));
        node.Step(new Receive(Messages.HeartbeatReply(2, 1)));

        Assert.Equal(AdminResult.Refused, Assert.Single(node.Step(new TransferLeadership(new NodeId(2))).Admin).Result);
        Assert.Equal(3UL, Assert.Single(node.Step(new TransferLeadership()).Send.OfType<TimeoutNow>()).To.Value);
    }

    [Fact]
    public void Transfer_goes_to_the_next_voter_when_the_connection_to_the_first_is_lost()
    {
        var node = SettledLeader(nodes: 5);
        Sent<TimeoutNow>(node.Step(new TransferLeadership()).Send, 2);
        node.Step(new ConnectionLost(new NodeId(2)));

        Assert.Equal(3UL, Assert.Single(TickFor(node, 1).OfType<TimeoutNow>()).To.Value);
    }

    /// <summary>Node 2 is asked first and says nothing more. A target of 0 leaves the choice to the leader.</summary>
    [Theory]
    [InlineData(new ulong[] { 0 }, new ulong[] { 2, 3 })]
    [InlineData(new ulong[] { 2 }, new ulong[] { 2 })]
    [InlineData(new ulong[] { 2, 0 }, new ulong[] { 2, 3 })]
    public void Only_a_transfer_without_a_target_replaces_a_silent_voter(ulong[] targets, ulong[] asked)
    {
        var node = SettledLeader();
        var sent = new List<Message>();
        foreach (var target in targets)
        {
            sent.AddRange(node.Step(new TransferLeadership(target == 0 ? null : new NodeId(target))).Send);
        }

        for (var i = 0; i < 10; i++)
        {
            sent.AddRange(TickFor(node, 10));
            node.Step(new Receive(Messages.HeartbeatReply(3, 1)));
        }

        Assert.Equal(asked, sent.OfType<TimeoutNow>().Select(timeout => timeout.To.Value));
        Assert.False(node.IsTransferring);
    }

    [Fact]
    public void Transfer_is_given_up_after_an_election_timeout()
    {
        var node = SettledLeader();
        node.Step(new TransferLeadership());
        for (var i = 0; i < 10; i++)
        {
            TickFor(node, 10);
            node.Step(new Receive(Messages.HeartbeatReply(2, 1)));
        }

        Assert.Equal(ProposeResult.Appended, node.Step(Propose("b")).Proposed!.Value.Result);
    }

    [Fact]
    public void Node_without_standing_neither_votes_nor_campaigns()
    {
        var node = Started(term: 3);
        node.Step(new Standing(new NodeId(1), MayVote: false));

        Assert.False(Sent<VoteReply>(node.Step(new Receive(Messages.RequestVote(2, 4))).SendAfterSync, 2).Granted);
        Assert.Empty(TickFor(node, 1_000));
        Assert.Equal(Role.Follower, node.Role);
    }

    [Fact]
    public void Vote_of_a_peer_without_standing_does_not_count()
    {
        var node = Candidate();
        node.Step(new Standing(new NodeId(2), MayVote: false));

        node.Step(new Receive(Messages.VoteReply(2, 1, isPreVote: false)));
        Assert.Equal(Role.Candidate, node.Role);
        node.Step(new Receive(Messages.VoteReply(3, 1, isPreVote: false)));
        Assert.Equal(Role.Leader, node.Role);
    }

    [Fact]
    public void Standing_lost_before_the_start_is_known_from_the_recovered_state()
    {
        var node = new RaftNode(Options(), Recovered(3) with { MayVote = false });
        Assert.Empty(TickFor(node, 1_000));
    }
}
