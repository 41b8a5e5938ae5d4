namespace Aspire.Hosting.ApplicationModel;

/// <summary>One <c>kvorum serve</c> process of a <see cref="KvorumResource"/>.</summary>
public sealed class KvorumNodeResource : ExecutableResource
{
    internal const string ClientEndpointName = "http";
    internal const string PeerEndpointName = "peer";

    internal KvorumNodeResource(string name, string workingDirectory)
        : base(name, "dotnet", workingDirectory) => ClientEndpoint = new EndpointReference(this, ClientEndpointName);

    /// <summary>Serves etcd's API, the HTTP API and the dashboard.</summary>
    public EndpointReference ClientEndpoint { get; }
}
