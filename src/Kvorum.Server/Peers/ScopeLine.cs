using Kvorum.Server.Settings;

namespace Kvorum.Server.Peers;

/// <summary>
/// The handshake line with the sender's current settings that tell clusters apart (docs/internals/formats.md,
/// "Scopes").
/// </summary>
/// <param name="TokenHash">Identifies --initial-cluster-token; 0 from releases up to 0.9.</param>
/// <param name="Scope">The value of --cluster-scope; empty if it is not set.</param>
internal sealed record ScopeLine(ulong TokenHash, string Scope)
{
    private const string Prefix = "\nscope ";

    public static ScopeLine None { get; } = new(0, "");

    public string Text => TokenHash == 0 ? "" : $"{Prefix}{TokenHash:x16} {Scope}".TrimEnd(' ');

    public static ScopeLine Of(ServerOptions options) =>
        new(ServerIdentity.NodeId(options.InitialClusterToken, ""), options.ClusterScope);

    /// <returns>
    /// The handshake text before the "scope" line, and the parsed line. If that line is missing or invalid, the whole
    /// text and <see cref="None"/>.
    /// </returns>
    public static (string Before, ScopeLine Line) Split(string text) =>
        text.Split(Prefix, 2) is [var before, var rest]
        && rest.Split('\n')[0].Split(' ') is [var hash, .. var words]
        && SplitRecord.Parse([hash]) is [var token]
        && words.FirstOrDefault("") is var scope && ScopeName.IsValid(scope)
            ? (before, new(token, scope))
            : (text, None);

    /// <summary>Returns the reason why a node with the given scope refuses the sender; null if it does not.</summary>
    public string? WhyRefusedBy(string ownScope) => Scope.Length > 0 && ownScope.Length > 0 && Scope != ownScope
        ? $"wrong cluster: expected --cluster-scope {ownScope}, found {Scope} (does a peer URL lead to another "
            + "cluster's node?)"
        : null;
}
