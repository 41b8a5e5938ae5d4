namespace Kvorum.Kv;

/// <summary>The authenticated sender of a command.</summary>
/// <param name="Revision">The <see cref="AuthState.Revision"/> at which the credentials were verified.</param>
internal sealed record AuthIdentity(string User, ulong Revision)
{
    /// <summary>The identity of the node itself, or of code in its process. No user's identity can equal it.</summary>
    public static AuthIdentity Trusted { get; } = new("", 0) { IsTrusted = true };

    public bool IsTrusted { get; private init; }
}
