using System.Text.Json.Serialization;

namespace Kvorum.Server;

/// <summary>A member of the cluster as the server knows it: its name, its id, and where its peers reach it.</summary>
/// <param name="PeerUrl">Null while nobody has told.</param>
internal sealed record ServerMember(
    string Name,
    [property: JsonPropertyOrder(1), JsonConverter(typeof(HexConverter))] ulong Node,
    [property: JsonPropertyOrder(2), JsonConverter(typeof(UrlConverter))] Uri? PeerUrl)
{
    /// <summary>
    /// The name before a renaming; null without one. The first membership is not in the log, so every node must keep
    /// deriving the same one.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? InitialName { get; init; }

    internal ServerMember RenamedTo(string name) => this with { Name = name, InitialName = InitialName ?? Name };

    /// <summary>A member whose URL is unknown unless the text is one.</summary>
    public static ServerMember Of(string name, ulong node, string? peerUrl) =>
        new(name, node, Uri.TryCreate(peerUrl, UriKind.Absolute, out var url) ? url : null);
}
