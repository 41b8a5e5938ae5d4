using Kvorum.Node;
using Kvorum.Server.Documents;
using Kvorum.Server.Http;
using Kvorum.Server.Jobs;
using Kvorum.Server.Requests;
using Kvorum.Server.Settings;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Features;

/// <summary>What a feature that is switched on adds to its server. Thread-safe.</summary>
internal interface IFeature
{
    /// <summary>The code of a way in which the feature bypasses authentication; null if there is none.</summary>
    string? AuthWarning => null;

    /// <summary>Starts the feature's background jobs, once the server listens.</summary>
    void Start(JobRunner jobs)
    {
    }

    RestRoute[] Routes() => [];

    /// <summary>Fills in the feature's part of this node's status.</summary>
    void Describe(NodeReport report, bool isForRoot)
    {
    }

    /// <summary>Returns the feature's problems for the self-check, from this node's status.</summary>
    IEnumerable<Finding> Diagnose(NodeReport own) => [];

    void WriteMetrics(PrometheusWriter page, NodeStatus status)
    {
    }
}

/// <summary>The settings of a feature that only the program contains, from which a server creates it.</summary>
internal interface IFeatureFactory : IFeatureOptions
{
    /// <returns>Null if these settings leave the feature off.</returns>
    IFeature? Create(ServerContext context, ILoggerFactory loggers);
}
