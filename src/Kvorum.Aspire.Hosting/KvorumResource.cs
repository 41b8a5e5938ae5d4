namespace Aspire.Hosting.ApplicationModel;

/// <summary>A Kvorum cluster. Its connection string is the nodes' client URLs, separated by commas.</summary>
/// <remarks>Aspire's Orleans integration derives the provider type <c>Kvorum</c> from this class's name.</remarks>
public sealed class KvorumResource : Resource, IResourceWithConnectionString
{
    private readonly ParameterResource? _published;

    internal KvorumResource(
        string name, string dataDirectory, IReadOnlyList<KvorumNodeResource> nodes, ParameterResource? published = null)
        : base(name)
    {
        DataDirectory = dataDirectory;
        Nodes = nodes;
        _published = published;
    }

    /// <summary>The local processes; none while the application is being published.</summary>
    public IReadOnlyList<KvorumNodeResource> Nodes { get; }

    /// <summary>The absolute path of the directory that keeps all nodes' data between runs.</summary>
    public string DataDirectory { get; internal set; }

    /// <inheritdoc/>
    public ReferenceExpression ConnectionStringExpression
    {
        get
        {
            if (this.TryGetLastAnnotation<ConnectionStringRedirectAnnotation>(out var redirect))
            {
                return redirect.Resource.ConnectionStringExpression;
            }

            if (_published is not null)
            {
                return ReferenceExpression.Create($"{_published}");
            }

            var urls = new ReferenceExpressionBuilder();
            foreach (var node in Nodes)
            {
                urls.AppendLiteral(node == Nodes[0] ? "" : ",");
                urls.Append($"{node.ClientEndpoint}");
            }

            return urls.Build();
        }
    }

    /// <summary>Provides the variable <c>NAME_ENDPOINTS</c>, for applications in other languages.</summary>
    IEnumerable<KeyValuePair<string, ReferenceExpression>> IResourceWithConnectionString.GetConnectionProperties() =>
        _published is null ? [new("Endpoints", ConnectionStringExpression)] : [];
}
