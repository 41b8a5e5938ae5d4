namespace Kvorum.Server.Mirror;

/// <summary>The state of a mirror.</summary>
internal enum MirrorState
{
    /// <summary>The mirror has not connected to Redis yet.</summary>
    Connecting = 0,

    /// <summary>All keys are being written.</summary>
    Filling = 1,

    /// <summary>The mirror is complete, and writes each change as it happens.</summary>
    Following = 2,

    /// <summary>The Redis server does not respond.</summary>
    Unreachable = 3,

    /// <summary>The Redis server responds but cannot or must not be used. An operator must intervene.</summary>
    Refused = 4,

    /// <summary>The Redis server is out of memory.</summary>
    Full = 5,

    /// <summary>The mirror cannot read from this node, because the node is stopping or cannot reach a quorum.</summary>
    NodeAway = 6,
}
