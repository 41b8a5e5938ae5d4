using Kvorum.Kv;

namespace Kvorum.Server.Settings;

/// <summary>A storage engine to use instead of the memory engine.</summary>
/// <param name="Name">The name shown in the node's status.</param>
/// <param name="Open">
/// A function that opens the engine for a node. It is called after the node's data directory has been locked.
/// </param>
internal sealed record StorageEngine(string Name, Func<EngineOwner, IEngine> Open)
{
    /// <summary>The name of the memory engine.</summary>
    public const string Memory = "memory";
}

/// <summary>Identifies the node whose data an engine stores.</summary>
/// <param name="DataPath">The node's data directory.</param>
internal readonly record struct EngineOwner(string DataPath, ulong ClusterId, ulong Node);
