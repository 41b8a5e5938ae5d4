using Kvorum.Node;

namespace Kvorum.Server.Settings;

/// <summary>The settings of a feature, which <see cref="ServerOptions"/> holds without knowing them.</summary>
internal interface IFeatureOptions
{
    /// <summary>Whether the feature injects faults, so that a running server's peer port may be closed.</summary>
    bool InjectsFaults => false;

    /// <exception cref="ArgumentException">A setting is wrong.</exception>
    void Validate(ServerOptions server)
    {
    }

    /// <summary>Adds what the feature needs of the node.</summary>
    NodeOptions Configure(NodeOptions node) => node;
}
