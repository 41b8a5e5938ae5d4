namespace Kvorum.Server.Mirror;

/// <summary>Where a mirror stands.</summary>
internal enum MirrorState
{
    /// <summary>It has not reached its Redis server yet.</summary>
    Connecting = 0,

    /// <summary>All keys are being written.</summary>
    Filling = 1,

    /// <summary>It has every key, and each change as it comes.</summary>
    Following = 2,

    /// <summary>The Redis server does not answer.</summary>
    Unreachable = 3,

    /// <summary>The server answers, and cannot or must not be used; somebody has to do something.</summary>
    Refused = 4,

    /// <summary>The server has no room.</summary>
    Full = 5,

    /// <summary>This node cannot be read: it stops, or the cluster does not answer it.</summary>
    NodeAway = 6,
}
