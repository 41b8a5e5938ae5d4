using Kvorum.Kv;

namespace Kvorum.Server;

/// <summary>A storage engine to choose instead of the one in memory.</summary>
/// <param name="Name">What status calls it.</param>
/// <param name="Open">Opens it for a node; called once the node's data directory is locked.</param>
public sealed record StorageEngine(string Name, Func<EngineOwner, IEngine> Open)
{
    /// <summary>What the engine in memory is called.</summary>
    public const string Memory = "memory";
}

/// <summary>Whose rows an engine keeps.</summary>
/// <param name="DataPath">The node's data directory.</param>
public readonly record struct EngineOwner(string DataPath, ulong ClusterId, ulong Node);
