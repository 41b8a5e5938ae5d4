using Kvorum.Node;
using Kvorum.Server.Requests;

namespace Kvorum.Server.Api.Grpc;

/// <summary>The moments at which <see cref="Referral"/> checks a call.</summary>
internal enum Moment
{
    /// <summary>The call has arrived. Its caller is not authorized yet, and its request has not been read.</summary>
    Arrival,

    /// <summary>The node must ask the leader for the current users and roles before it authorizes the caller.</summary>
    Authorization,

    /// <summary>The request has been read, and needs a leader.</summary>
    Request,
}

internal enum ClientKind
{
    Other,

    /// <summary>etcd's Go client.</summary>
    Go,

    /// <summary>Kvorum's client.</summary>
    DotNet,
}

/// <summary>What <see cref="ReferralRules"/> knows of the node.</summary>
internal readonly record struct NodeFacts(StartState Start)
{
    public bool HasLeader { get; init; }

    /// <summary>Whether a write would wait in the node for the warm-up, and not fail at once.</summary>
    public bool DelaysWrites { get; init; }

    /// <summary>Whether authentication is on, according to the node's state or its log.</summary>
    public bool HasPasswords { get; init; }

    public static NodeFacts Of(RequestGate gate)
    {
        var status = gate.Status;
        return new(gate.StartState)
        {
            HasLeader = status.Leader is not null,
            DelaysWrites = gate.IsWarmingUp && !status.IsRefusing,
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

    public ClientKind Client => IsGoClient ? ClientKind.Go : IsKvorumClient ? ClientKind.DotNet : ClientKind.Other;

    public static CallFacts Of(GrpcMethod method, GrpcCall call) => new(method)
    {
        IsGoClient = call.IsGoClient,
        IsKvorumClient = call.IsKvorumClient,
        RequiresLeader = call.RequiresLeader,
        Timeout = call.ClientTimeout,
        TimeLeft = call.ClientTimeLeft,
    };
}
