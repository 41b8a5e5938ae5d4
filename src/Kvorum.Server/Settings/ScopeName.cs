namespace Kvorum.Server.Settings;

/// <summary>Validates the value of --cluster-scope, which is one word in a peer handshake.</summary>
internal static class ScopeName
{
    /// <summary>The longest name of a Kubernetes namespace. With it, a handshake's text still fits its limit.</summary>
    public const int LengthMax = 63;

    public static string Expected { get; } = $"at most {LengthMax} ASCII characters, without spaces";

    public static bool IsValid(string scope) =>
        scope.Length <= LengthMax && !scope.AsSpan().ContainsAnyExceptInRange('!', '~');
}
