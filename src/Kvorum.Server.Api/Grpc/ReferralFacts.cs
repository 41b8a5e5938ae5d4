namespace Kvorum.Server.Grpc;

/// <summary>The moments at which <see cref="Referral"/> checks a call.</summary>
internal enum Moment
{
    /// <summary>The call has arrived. Its caller is not authorized yet, and its request has not been read.</summary>
    Arrival,

    /// <summary>The node must ask the leader for the current users and roles before it authorizes the caller.</summary>
    Authorization,

    /// <summary>The request has been read, and needs a leader.</summary>
    Request,

    /// <summary>One of the last two checks has held the call, and the node may have found a leader since.</summary>
    Entry,
}

/// <summary>What <see cref="ReferralRules"/> knows of the node, as of one moment.</summary>
internal readonly record struct NodeFacts
{
    /// <inheritdoc cref="RequestGate.Detachment"/>
    public Detachment Detachment { get; init; }

    /// <inheritdoc cref="RequestGate.IsWarmingUp"/>
    public bool IsWarmingUp { get; init; }

    /// <inheritdoc cref="RequestGate.IsOverdue"/>
    public bool IsOverdue { get; init; }

    /// <summary>Whether the node refuses calls because it is impaired.</summary>
    public bool IsRefusing { get; init; }

    public bool HasLeader { get; init; }

    /// <summary>Whether the node has known a leader at any time since it started.</summary>
    public bool HasHadLeader { get; init; }

    /// <summary>Whether the node has applied everything that it served before its start.</summary>
    public bool HasLocalData { get; init; }

    /// <inheritdoc cref="RequestGate.IsAuthKnown"/>
    public bool IsAuthKnown { get; init; }

    /// <summary>Whether authentication is on, according to the node's state or its log.</summary>
    public bool HasPasswords { get; init; }

    public bool IsDetached => Detachment is not Detachment.None;

    public bool CannotServe => IsDetached || IsOverdue;

    public static NodeFacts Of(RequestGate gate)
    {
        var status = gate.Status;
        return new()
        {
            Detachment = gate.Detachment,
            IsWarmingUp = gate.IsWarmingUp,
            IsOverdue = gate.IsOverdue,
            IsRefusing = status.IsRefusing,
            HasLeader = status.Leader is not null,
            HasHadLeader = status.HasHadLeader,
            HasLocalData = !gate.IsBlank && !gate.IsOutdated,
            IsAuthKnown = gate.IsAuthKnown,
            HasPasswords = gate.LoggedAuth is { IsEnabled: true },
        };
    }
}

/// <summary>What <see cref="ReferralRules"/> knows of a call and its client.</summary>
internal readonly record struct CallFacts(GrpcMethod Method)
{
    /// <inheritdoc cref="GrpcCall.IsGoClient"/>
    public bool IsGoClient { get; init; }

    /// <inheritdoc cref="GrpcCall.IsKvorumClient"/>
    public bool IsKvorumClient { get; init; }

    /// <inheritdoc cref="GrpcCall.RequiresLeader"/>
    public bool RequiresLeader { get; init; }

    /// <inheritdoc cref="GrpcCall.ClientTimeout"/>
    public TimeSpan? Timeout { get; init; }

    /// <inheritdoc cref="GrpcCall.ClientTimeLeft"/>
    public TimeSpan? TimeLeft { get; init; }

    public static CallFacts Of(GrpcMethod method, GrpcCall call) => new(method)
    {
        IsGoClient = call.IsGoClient,
        IsKvorumClient = call.IsKvorumClient,
        RequiresLeader = call.RequiresLeader,
        Timeout = call.ClientTimeout,
        TimeLeft = call.ClientTimeLeft,
    };
}
