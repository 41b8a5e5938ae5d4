namespace Kvorum.Storage;

/// <summary>What the chunks of a snapshot file hold. The numbers are stored.</summary>
internal enum BodyFormat : uint
{
    Plain = 1,
    Compressed = 2,

    /// <summary>An engine's files. Such a snapshot is only sent, and never stored under a snapshot's name.</summary>
    Files = 3,
}
